// Work through a lesson with Shift+Enter: show what each cell produces, and move on after an answer.
import { announce, announceVerdicts } from "./announcements.js";
import { brokerState, currentLesson } from "./lessons.js";
import { clearOutdatedOutcome, explainedPicture, upcomingFinding } from "./outcomes.js";
import { follow, inputOf, isOnScreen, outputOf, stopFollowing } from "./scrolling.js";

const RUN_AND_ADVANCE = "notebook:run-cell-and-select-next";
const RUN = "notebook:run-cell";
const CONTROLS = ".jupyter-widgets, button, input, label, select";
const SHORT_OUTPUT = 60; // pixels: a line or two, such as "Wrote worker.py"

// The cell whose buttons or fields were used last. Using them selects the cell, but nobody means to run it again.
let answeredCell = null;

/** Follow the active cell, which is about to run. Returns the function to call when it has finished. */
function followRun(notebook, advances) {
  const cell = notebook.activeCell;
  const next = advances ? notebook.widgets[notebook.activeCellIndex + 1] : null;
  const wasRead = isOnScreen(notebook, inputOf(cell));
  let finished = cell.model.type !== "code";
  function parts() {
    if (cell.isDisposed) return [];
    const output = outputOf(cell);
    const picture = explainedPicture(notebook, cell);
    if (picture) return [output, picture, next?.node];
    // With nothing new to look at here, the next cell matters more than one that has already been read.
    if (finished && wasRead && (output?.offsetHeight ?? 0) < SHORT_OUTPUT) return [output, next?.node, cell.node];
    return [output, inputOf(cell), next?.node];
  }
  const update = follow(notebook, parts, upcomingFinding(notebook, cell)?.node);
  announce(""); // the same verdict has to be read out again
  return () => {
    finished = true;
    announceVerdicts(cell);
    update();
  };
}

function skipAnsweredCell(notebook) {
  const cell = notebook.activeCell;
  const isLast = cell === notebook.widgets.at(-1);
  // After a click on Restart RabbitMQ, the cell that failed does have to run again.
  const wasAnswered = cell === answeredCell && !brokerState(cell);
  if (wasAnswered && notebook.mode === "command" && !cell.model.isDirty && !isLast) {
    notebook.deselectAll();
    notebook.activeCellIndex += 1;
  }
  answeredCell = null;
}

function noticeAnswer(app, event) {
  const notebook = currentLesson(app);
  if (!notebook?.node.contains(event.target)) return; // such as the Run button in the toolbar
  const cell = notebook.widgets.find((candidate) => outputOf(candidate)?.contains(event.target));
  answeredCell = cell && event.target.closest(CONTROLS) ? cell : null;
  // Feedback on an answer, or a panel's chart, makes the output grow.
  if (answeredCell && isOnScreen(notebook, outputOf(cell))) follow(notebook, () => [outputOf(cell)]);
}

export function addStepping(app) {
  // JupyterLab has no signal for a command that is about to run, and by the time it has run, it has scrolled.
  const execute = app.commands.execute.bind(app.commands);
  app.commands.execute = (command, args) => {
    const notebook = currentLesson(app);
    if (!notebook?.activeCell || ![RUN, RUN_AND_ADVANCE].includes(command)) {
      if (command.startsWith("notebook:")) stopFollowing();
      return execute(command, args);
    }
    if (command === RUN_AND_ADVANCE) skipAnsweredCell(notebook);
    clearOutdatedOutcome(notebook);
    const onFinished = followRun(notebook, command === RUN_AND_ADVANCE);
    return execute(command, args).finally(onFinished);
  };

  for (const type of ["click", "input"]) {
    document.addEventListener(type, (event) => noticeAnswer(app, event), true);
  }
  document.addEventListener("keydown", (event) => {
    if (event.key.startsWith("Arrow") && !event.target.closest(CONTROLS)) answeredCell = null;
    // A button that is disabled or removed after a click leaves the focus nowhere, where no shortcut applies.
    const focusIsLost = event.target === document.body && currentLesson(app);
    if (focusIsLost && event.shiftKey && event.key === "Enter") {
      currentLesson(app).activate();
      app.commands.execute(RUN_AND_ADVANCE);
    }
  }, true);
}
