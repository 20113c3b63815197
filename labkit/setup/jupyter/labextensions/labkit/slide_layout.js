// Give a chart the screen to itself, and repeat a picture above its outcome. slides.css styles these classes.
import { explainedPicture } from "./outcomes.js";
import { SAVED_OUTPUT } from "./slide_memory.js";

const CHART = "labkit-chart";
const SHOWN_CHART = "labkit-shown-chart";
const CHART_SLIDE = "labkit-chart-slide";
const EXPLAINED = "labkit-explained";
const CHART_IMAGE = ".jp-OutputArea-output > .lk-chart > img, .jp-RenderedImage > img";

/** Return the elements of a cell's outputs that are charts. A chart stays with its cell's question or controls. */
export function chartsOf(cell) {
  if (cell.node.closest(".labkit-lecture")) return []; // its slides have room for their charts
  if (cell.hasClass(SAVED_OUTPUT) || cell.node.querySelector(".jupyter-widgets")) return [];
  return [...cell.node.querySelectorAll(".jp-OutputArea-child")].filter((output) => output.querySelector(CHART_IMAGE));
}

function removeClass(notebook, name) {
  const elements = notebook.node.querySelectorAll(`.${name}`);
  for (const element of elements) element.classList.remove(name);
  return elements.length > 0;
}

/** Take the repeated picture off the slide, and return false if there was none. */
export function dropPicture(notebook) {
  return removeClass(notebook, EXPLAINED);
}

/** Show only this chart, or, if it is null, everything else in the slide's cells. */
export function layOut(notebook, cells, chart) {
  for (const name of [CHART, SHOWN_CHART, EXPLAINED]) removeClass(notebook, name);
  for (const output of cells.flatMap(chartsOf)) output.classList.add(output === chart ? SHOWN_CHART : CHART);
  notebook.toggleClass(CHART_SLIDE, Boolean(chart));
  if (chart) {
    const image = chart.querySelector(CHART_IMAGE);
    image.onload = () => chart.style.setProperty("--labkit-chart-ratio", image.naturalWidth / image.naturalHeight);
    if (image.complete) image.onload();
  } else {
    explainedPicture(notebook, cells[0])?.closest(".jp-Cell").classList.add(EXPLAINED);
  }
}
