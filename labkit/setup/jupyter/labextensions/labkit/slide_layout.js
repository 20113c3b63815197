// Give a chart the screen to itself, and repeat a picture or chart above its explanation. slides.css has the styles.
import { isExecuting } from "./lessons.js";
import { explainedPicture, isFindingUnproven } from "./outcomes.js";
import { SAVED_OUTPUT } from "./slide_memory.js";

const REPEAT_CHART_TAG = "repeat-chart";
const REPEAT_PICTURE_TAG = "repeat-picture";
const HIDE_CODE_TAG = "hide-code-on-slide";
const HIDDEN_CODE = "labkit-hidden-code";
const REPLACED = "labkit-replaced";
const NEUTRAL_HEADING = "labkit-neutral-heading";
const ABOVE_PICTURE = "labkit-above-picture";
const CHART = "labkit-chart";
const SHOWN_CHART = "labkit-shown-chart";
const CHART_SLIDE = "labkit-chart-slide";
const REPEATED_CHART = "labkit-repeated-chart";
const EXPLAINED = "labkit-explained";
const CHART_IMAGE = ".jp-OutputArea-output > .lk-chart > img, .jp-RenderedImage > img";

const hasTag = (cell, tag) => Boolean(cell?.model.getMetadata("tags")?.includes(tag));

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

/** Return true if the slide repeats a picture because of its tag. */
export function asksForPicture(notebook) {
  return Boolean(notebook.node.querySelector(`.${ABOVE_PICTURE}`));
}

/** Take the repeated picture or chart off the slide, and return false if there was none. */
export function dropPicture(notebook) {
  return removeClass(notebook, EXPLAINED);
}

/** Hide the code of a tagged cell. The text above it stands in for it, until the cell's output or editor needs the room. */
export function showSetup(notebook, cells) {
  for (const [index, cell] of cells.entries()) {
    if (!hasTag(cell, HIDE_CODE_TAG)) continue;
    const hasOutput = cell.model.outputs?.length > 0 && !cell.hasClass(SAVED_OUTPUT);
    cell.addClass(HIDDEN_CODE);
    cells[index - 1]?.toggleClass(REPLACED, hasOutput || isExecuting(cell) || notebook.mode === "edit");
  }
}

/** Keep the heading of a lecture's outcome slide neutral unless the result below it backs it up. */
export function showFinding(cells) {
  cells[0]?.toggleClass(NEUTRAL_HEADING, isFindingUnproven(cells));
}

/** Show only this chart, or, if it is null, everything else in the slide's cells. */
export function layOut(notebook, cells, chart) {
  for (const name of [CHART, SHOWN_CHART, REPEATED_CHART, EXPLAINED, ABOVE_PICTURE]) removeClass(notebook, name);
  showSetup(notebook, cells);
  for (const output of cells.flatMap(chartsOf)) output.classList.add(output === chart ? SHOWN_CHART : CHART);
  notebook.toggleClass(CHART_SLIDE, Boolean(chart));
  if (chart) {
    const image = chart.querySelector(CHART_IMAGE);
    image.onload = () => chart.style.setProperty("--labkit-chart-ratio", image.naturalWidth / image.naturalHeight);
    if (image.complete) image.onload();
  } else if (hasTag(cells[0], REPEAT_CHART_TAG)) {
    repeatChart(notebook, cells[0]);
  } else if (hasTag(cells[0], REPEAT_PICTURE_TAG)) {
    cells[0].addClass(ABOVE_PICTURE);
    notebook.widgets[notebook.widgets.indexOf(cells[0]) - 1]?.addClass(EXPLAINED);
  } else {
    explainedPicture(notebook, cells[0])?.closest(".jp-Cell").classList.add(EXPLAINED);
  }
}
