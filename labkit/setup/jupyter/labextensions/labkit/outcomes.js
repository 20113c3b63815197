// Relate an outcome cell ("What happened?") to the experiment above it and the finding below it.

// labkit/lesson/lesson_file.py recognizes sections and outcome cells in the same way.
const SECTION_HEADING = /^#{1,3} /;
const OUTCOME = /\banswers_\w+\.(?:reveal|check)_|\.reveal\(|lesson\.claims\(/;
const USES_LAB = /\blab[.,)]/;
const DRAWS_CHART = /^charts\./m;

const sourceOf = (cell) => cell.model.sharedModel.getSource();
const startsSection = (cell) => cell.model.type === "markdown" && SECTION_HEADING.test(sourceOf(cell));
const isOutcome = (cell) => cell.model.type === "code" && OUTCOME.test(sourceOf(cell));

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

/** Clear the next outcome in the section if the active cell is a step of its experiment: it describes the last run. */
export function clearOutdatedOutcome(notebook) {
  const step = notebook.activeCell;
  if (step.model.type !== "code" || !USES_LAB.test(sourceOf(step)) || isOutcome(step)) return;
  const outcome = nextOutcome(notebook, step);
  if (!outcome) return;
  outcome.model.clearExecution();
  // Nobody would think of rerunning a folded cell that charts the same run.
  const below = notebook.widgets.slice(notebook.widgets.indexOf(outcome) + 1);
  const next = below.find((cell) => startsSection(cell) || cell.model.type === "code");
  if (next?.inputHidden && DRAWS_CHART.test(sourceOf(next))) next.model.clearExecution();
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
