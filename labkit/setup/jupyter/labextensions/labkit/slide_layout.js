// Give a chart the screen to itself, and repeat a picture or chart above its explanation. slides.css has the styles.
import { explainedPicture } from "./outcomes.js";
import { SAVED_OUTPUT } from "./slide_memory.js";

const REPEAT_CHART_TAG = "repeat-chart";
const CHART = "labkit-chart";
const SHOWN_CHART = "labkit-shown-chart";
const CHART_SLIDE = "labkit-chart-slide";
const REPEATED_CHART = "labkit-repeated-chart";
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

/** Show the last chart of the nearest cell above this one that has open code, if that cell has run. */
function repeatChart(notebook, cell) {
  const above = notebook.widgets.slice(0, notebook.widgets.indexOf(cell));
  const source = above.findLast((candidate) => candidate.model.type === "code" && !candidate.inputHidden);
  const chart = source && chartsOf(source).at(-1);
  if (!chart) return;
  chart.classList.add(REPEATED_CHART);
  source.addClass(EXPLAINED);
}

/** Take the repeated picture or chart off the slide, and return false if there was none. */
export function dropPicture(notebook) {
  return removeClass(notebook, EXPLAINED);
}

/** Show only this chart, or, if it is null, everything else in the slide's cells. */
export function layOut(notebook, cells, chart) {
  for (const name of [CHART, SHOWN_CHART, REPEATED_CHART, EXPLAINED]) removeClass(notebook, name);
  for (const output of cells.flatMap(chartsOf)) output.classList.add(output === chart ? SHOWN_CHART : CHART);
  notebook.toggleClass(CHART_SLIDE, Boolean(chart));
  if (chart) {
    const image = chart.querySelector(CHART_IMAGE);
    image.onload = () => chart.style.setProperty("--labkit-chart-ratio", image.naturalWidth / image.naturalHeight);
    if (image.complete) image.onload();
  } else if (cells[0]?.model.getMetadata("tags")?.includes(REPEAT_CHART_TAG)) {
    repeatChart(notebook, cells[0]);
  } else {
    explainedPicture(notebook, cells[0])?.closest(".jp-Cell").classList.add(EXPLAINED);
  }
}
