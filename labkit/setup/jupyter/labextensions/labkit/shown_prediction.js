// Work out which prediction a slide belongs to, and how much of its answer is on screen.
import { isExecuting } from "./lessons.js";
import { SAVED_OUTPUT } from "./slide_memory.js";

// labkit/lesson/predictions.py puts these keys into the metadata of its outputs.
const QUESTION = "labkit_question";
const OUTCOME = "labkit_outcome";
const WIDGET = "application/vnd.jupyter.widget-view+json";

const sourceOf = (cell) => cell.model.sharedModel.getSource();
const hasRun = (cell) => Boolean(cell.model.executionCount) && !isExecuting(cell) && !cell.hasClass(SAVED_OUTPUT);
const questionOutput = (cell) => outputsOf(cell).findLast((output) => output.metadata[QUESTION]);
const asks = (cell) => /\bpredict\(/.test(sourceOf(cell)) || Boolean(questionOutput(cell));
const reveals = (cell) => /\breveal\w*\(/.test(sourceOf(cell));

/** Return a cell's outputs, unless they're hidden because they are from a rehearsal. */
function outputsOf(cell) {
  const { outputs } = cell.model;
  return cell.hasClass(SAVED_OUTPUT) ? [] : Array.from({ length: outputs.length }, (_, index) => outputs.get(index));
}

/** Return the `text` and the `node` of this cell's answer to a question, or null. */
function outcomeIn(cell, question) {
  const outputs = outputsOf(cell);
  const index = outputs.findLastIndex((output) => output.metadata[OUTCOME]?.question === question.text);
  if (index < 0) return null;
  return { text: outputs[index].metadata[OUTCOME].shown, node: cell.outputArea.widgets[index]?.node };
}

function isOnScreen(node) {
  const box = node?.getBoundingClientRect();
  return box?.height > 0 && box.top < innerHeight;
}

/**
 * Return the question's `cell`, the element of the `answer` if there is one, and a `slide` as in
 * labkit/teaching/classroom/voting/room.py, for the slide with these cells.
 * Return null unless it's one of the slides from a question to its outcome.
 */
export function shownPrediction(notebook, shownCells) {
  const indexOf = (cell) => notebook.widgets.indexOf(cell);
  const isShown = (cell) => shownCells.includes(cell);
  const code = notebook.widgets.filter((cell) => cell.model.type === "code");
  const reached = code.filter((cell) => indexOf(cell) <= indexOf(shownCells.at(-1)));
  const cell = reached.findLast((candidate) => (isShown(candidate) ? questionOutput(candidate) : asks(candidate)));
  const output = cell && questionOutput(cell);
  if (!output) return null;

  const question = output.metadata[QUESTION];
  const rest = code.slice(code.indexOf(cell));
  const outcomeCell = rest.find((candidate) => reveals(candidate) || outcomeIn(candidate, question));
  if (outcomeCell && indexOf(outcomeCell) < indexOf(shownCells[0])) return null;
  const steps = rest.slice(1, outcomeCell ? rest.indexOf(outcomeCell) + 1 : undefined).filter((step) => !asks(step));
  const outcome = outcomeCell && outcomeIn(outcomeCell, question);
  const slide = {
    place: `${notebook.parent.context.path}#${cell.model.id}`,
    question,
    asked: output.data[WIDGET]?.model_id ?? String(cell.model.executionCount),
    steps: steps.filter(hasRun).map(({ model }) => `${model.id}:${model.executionCount}`),
    stage: "question",
  };
  if (steps.some(isExecuting)) {
    slide.stage = "running";
  } else if (isShown(outcomeCell) && hasRun(outcomeCell) && (!outcome || isOnScreen(outcome.node))) {
    slide.stage = "outcome";
    slide.outcome = outcome?.text ?? "";
  } else if (steps.filter(isShown).some(hasRun)) {
    slide.stage = "experiment";
  }
  return { cell, answer: outcome?.node, slide };
}
