// Let the slides carry on when the kernel lacks what a cell needs, because it has restarted or slides were skipped.
import { isLecture, onKernelRestart } from "./lessons.js";

export const DEAD_WIDGET = "labkit-dead-widget"; // the class of a cell whose controls ended with an earlier kernel
const NEEDS = "labkit_needs"; // labkit/lesson/cell_hooks.py puts this key into the metadata of its outputs
const WIDGET = "application/vnd.jupyter.widget-view+json";
const SET_UP = /^lab = Lab\(/m;

const watchedPanels = new WeakSet();

const sourceOf = (cell) => cell.model.sharedModel.getSource();
const outputsOf = (cell) => cell.model.outputs?.toJSON() ?? [];

/** Return true for a cell that only asks for a prediction. */
export function isQuestion(cell) {
  return /\bpredict\(/.test(sourceOf(cell)) && !/\blab[.,)]/.test(sourceOf(cell));
}

/** Run a cell in the kernel only. Its output stays as it is, and so does a question's vote. */
export function runUnseen(panel, cell) {
  const request = { code: sourceOf(cell), stop_on_error: false };
  return panel.sessionContext.session.kernel.requestExecute(request, true, { cellId: cell.model.id }).done;
}

/** Return the cell that the kernel has asked for instead of running this one, or undefined. */
export function neededCell(notebook, cell) {
  const id = outputsOf(cell).find((output) => output.metadata?.[NEEDS])?.metadata[NEEDS];
  return notebook.widgets.find((candidate) => candidate.model.id === id);
}

/** After each kernel restart, mark the cells whose controls are gone, and set a lecture's lab up again. */
export function catchUpAfterRestarts(panel) {
  if (watchedPanels.has(panel)) return;
  watchedPanels.add(panel);
  const session = panel.sessionContext;
  let setUp = null;
  onKernelRestart(session, () => {
    for (const cell of panel.content.widgets) {
      if (outputsOf(cell).some((output) => output.data?.[WIDGET]) && !isQuestion(cell)) cell.addClass(DEAD_WIDGET);
    }
    // The kernel would run this cell by itself, but say so on whichever slide comes next.
    setUp = panel.content.widgets.find((cell) => cell.model.executionCount && SET_UP.test(sourceOf(cell)));
  });
  session.statusChanged.connect((_, status) => {
    if (status !== "idle" || !setUp) return;
    if (isLecture(panel.model)) runUnseen(panel, setUp).catch(console.warn);
    setUp = null;
  });
}
