// Let the slides carry on when the kernel lacks what a cell needs, because it has restarted or slides were skipped.
import { isLecture, onKernelRestart } from "./lessons.js";

export const DEAD_WIDGET = "labkit-dead-widget"; // the class of a cell whose controls ended with an earlier kernel
const NEEDS = "labkit_needs"; // labkit/lesson/cell_hooks.py puts this key into the metadata of its outputs
const WIDGET = "application/vnd.jupyter.widget-view+json";
const SET_UP = /^lab = Lab\(/m;

const watchedPanels = new WeakSet();
const lostSetups = new WeakMap(); // by panel: the setup cell, from a restart until it has run again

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

/** Run a lecture's setup cell if a restart has undone it. The kernel would too, but it would say so on the slide. */
export function setUpAgain(panel) {
  const cell = lostSetups.get(panel);
  lostSetups.delete(panel);
  if (cell && isLecture(panel.model)) runUnseen(panel, cell).catch(console.warn);
}

/** After each kernel restart, mark the cells whose controls are gone, and set a lecture's lab up again. */
export function catchUpAfterRestarts(panel) {
  if (watchedPanels.has(panel)) return;
  watchedPanels.add(panel);
  const session = panel.sessionContext;
  onKernelRestart(session, () => {
    const cells = panel.content.widgets;
    for (const cell of cells) {
      if (outputsOf(cell).some((output) => output.data?.[WIDGET]) && !isQuestion(cell)) cell.addClass(DEAD_WIDGET);
    }
    lostSetups.set(panel, cells.find((cell) => cell.model.executionCount && SET_UP.test(sourceOf(cell))));
  });
  session.statusChanged.connect(() => {
    // The signal's own status can be the last "idle" of the kernel that is being stopped.
    if (session.kernelDisplayStatus === "idle") setUpAgain(panel);
  });
}
