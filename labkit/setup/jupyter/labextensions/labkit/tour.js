// Make Run All a tour of a lecture: keep the running experiment on screen, where JupyterLab would jump to the end.
import { currentLesson, isExecuting, isLecture } from "./lessons.js";
import { follow, inputOf, outputOf } from "./scrolling.js";

const RUN_ALL = ["notebook:run-all-cells", "notebook:restart-run-all"];

/** Return the elements to keep on screen: those of the running cell, or in the end those of the last output. */
function currentStop(notebook) {
  const running = notebook.widgets.find(isExecuting);
  const cell = running ?? notebook.widgets.findLast((candidate) => candidate.model.outputs?.length);
  const introduction = notebook.widgets[notebook.widgets.indexOf(cell) - 1];
  return [outputOf(cell), inputOf(cell), introduction?.node];
}

export function addTour(app) {
  const execute = app.commands.execute.bind(app.commands);
  app.commands.execute = (command, args) => {
    const notebook = currentLesson(app);
    if (!RUN_ALL.includes(command) || !notebook || !isLecture(notebook.model)) return execute(command, args);
    let reveal = null;
    function onStateChanged() {
      // Following can't start with the command, because a click in the restart dialog would end it.
      if (notebook.widgets.some(isExecuting)) reveal ??= follow(notebook, () => currentStop(notebook));
      // A cell that is far off the screen isn't laid out, so its new output doesn't cause a resize.
      reveal?.();
    }
    const signals = notebook.widgets.map((cell) => cell.model.stateChanged);
    signals.push(notebook.parent.sessionContext.statusChanged);
    for (const signal of signals) signal.connect(onStateChanged);
    return execute(command, args).finally(() => {
      for (const signal of signals) signal.disconnect(onStateChanged);
    });
  };
}
