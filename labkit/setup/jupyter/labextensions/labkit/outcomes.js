// Relate an outcome cell ("What happened?") to the experiment above it and the finding below it.
import { SAVED_OUTPUT } from "./slide_memory.js";

// labkit/lesson/lesson_file.py recognizes sections and outcome cells in the same way.
const SECTION_HEADING = /^#{1,3} /;
const OUTCOME = /\banswers_\w+\.(?:reveal|check)_|\.reveal\(|lesson\.claims\(/;
const USES_LAB = /\blab[.,)]/;
const DRAWS_CHART = /^charts\./m;
const REVEALS = /\breveal\w*\(/;
// labkit/lesson/predictions.py puts this key into an outcome's metadata, unless the experiment was changed.
const ANSWER = "labkit_outcome";

const sourceOf = (cell) => cell.model.sharedModel.getSource();
const startsSection = (cell) => cell.model.type === "markdown" && SECTION_HEADING.test(sourceOf(cell));
const isOutcome = (cell) => cell.model.type === "code" && OUTCOME.test(sourceOf(cell));
const hasError = (cell) => outputsOf(cell).some((output) => output.type === "error");

/** Return a code cell's outputs, unless they're hidden because they are from a rehearsal. */
function outputsOf(cell) {
  const { outputs } = cell.model;
  return cell.hasClass(SAVED_OUTPUT) ? [] : Array.from({ length: outputs.length }, (_, index) => outputs.get(index));
}

function nextOutcome(notebook, step) {
  const below = notebook.widgets.slice(notebook.widgets.indexOf(step) + 1);
  const end = below.find((cell) => startsSection(cell) || isOutcome(cell));
  return end && isOutcome(end) ? end : null;
}

/** Return a cell and those after it, up to the next section. */
export function restOfSection(notebook, cell) {
  const below = notebook.widgets.slice(notebook.widgets.indexOf(cell) + 1);
  const end = below.findIndex(startsSection);
  return [cell, ...(end < 0 ? below : below.slice(0, end))];
}

/** Return the cells that report on a step of an experiment: its outcome, and a folded cell that charts the same run. */
function resultsOf(notebook, step) {
  if (step.model.type !== "code" || !USES_LAB.test(sourceOf(step)) || isOutcome(step)) return [];
  const outcome = nextOutcome(notebook, step);
  if (!outcome) return [];
  const below = notebook.widgets.slice(notebook.widgets.indexOf(outcome) + 1);
  const next = below.find((cell) => startsSection(cell) || cell.model.type === "code");
  return next?.inputHidden && DRAWS_CHART.test(sourceOf(next)) ? [outcome, next] : [outcome];
}

/** Clear the results of the experiment that the active cell is a step of, because they describe the last run. */
export function clearOutdatedOutcome(notebook) {
  for (const cell of resultsOf(notebook, notebook.activeCell)) cell.model.clearExecution();
}

/** Return the step that was interrupted or has failed, so that this cell has no result to show, or undefined. */
export function unfinishedStep(notebook, cell) {
  const code = notebook.widgets.filter((step) => step.model.type === "code");
  return code.find((step) => hasError(step) && resultsOf(notebook, step).includes(cell));
}

/** Return true if a slide's text introduces an outcome that isn't on the slide yet, or is from another experiment. */
export function isFindingUnproven([text, outcome]) {
  if (text?.model.type !== "markdown" || outcome?.model.type !== "code" || !REVEALS.test(sourceOf(outcome))) return false;
  // A teacher's own course may have another experiment under the lab's heading.
  const isLabsFinding = sourceOf(text) === text.model.getMetadata("labkit_finding");
  if (isLabsFinding && outcome.model.getMetadata("labkit")?.adapted) return true;
  return hasError(outcome) || !outputsOf(outcome).some((output) => output.metadata[ANSWER]);
}

/** Return the text cell after the outcome that this step leads up to, which may give the outcome away, or null. */
export function upcomingFinding(notebook, step) {
  const outcome = nextOutcome(notebook, step);
  if (!outcome || outcome.model.executionCount) return null;
  const text = notebook.widgets[notebook.widgets.indexOf(outcome) + 1];
  return text?.model.type === "markdown" ? text : null;
}

/** Return the element of the picture right above this cell if the cell is an outcome, or else null. */
export function explainedPicture(notebook, cell) {
  const experiment = notebook.widgets[notebook.widgets.indexOf(cell) - 1];
  if (!experiment || !isOutcome(cell)) return null;
  return [...experiment.node.querySelectorAll(".lk-live")].at(-1) ?? null;
}
