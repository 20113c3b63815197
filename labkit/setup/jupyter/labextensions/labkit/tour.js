// Make Run All a tour of a lecture: keep the running experiment on screen, where JupyterLab would jump to the end.
import { currentLesson, isLecture } from "./lessons.js";
import { follow, inputOf, outputOf } from "./scrolling.js";

const RUN_ALL = ["notebook:run-all-cells", "notebook:restart-run-all"];

/** Follow each of these cells while it runs, and end on the last output. */
function followTour(notebook, cells) {
  follow(notebook, () => {
    const running = cells.find((cell) => cell.model?.executionState === "running");
    const cell = running ?? cells.findLast((candidate) => candidate.model?.outputs.length);
    const introduction = notebook.widgets[notebook.widgets.indexOf(cell) - 1];
    return [outputOf(cell), inputOf(cell), introduction?.node];
  });
}

export function addTour(app) {
  const execute = app.commands.execute.bind(app.commands);
  app.commands.execute = (command, args) => {
    const notebook = currentLesson(app);
    if (!RUN_ALL.includes(command) || !notebook || !isLecture(notebook.model)) return execute(command, args);
    const cells = notebook.widgets.filter((cell) => cell.model.type === "code");
    const changes = cells[0]?.model.stateChanged;
    // Starting any earlier wouldn't last, because a click in the restart dialog ends the following.
    function start(_, { name, newValue }) {
      if (name === "executionState" && newValue === "running") followTour(notebook, cells);
    }
    changes?.connect(start);
    return execute(command, args).finally(() => changes?.disconnect(start));
  };
}
