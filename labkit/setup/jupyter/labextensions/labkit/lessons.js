// Tell lessons from other notebooks, which this extension leaves alone, and connect them to kernels and terminals.

// labkit/commands/server_extension.py recognizes a lesson in the same way.
const IMPORTS_LAB = /^(?:from|import) labkit\b/m;
// This does nothing if the extension is already loaded, and fails silently in a kernel without the lab.
const PREPARE_KERNEL = 'get_ipython().extension_manager.load_extension("labkit.commands.lesson_kernel")';

export const startedByLab = JSON.parse(document.getElementById("jupyter-config-data").textContent).startedByLabkit;

/** Return true for the model of a notebook that imports labkit, and for any notebook in the lab's own JupyterLab. */
export function isLesson(model) {
  const importsLab = (cell) => cell.type === "code" && IMPORTS_LAB.test(cell.sharedModel.getSource());
  return startedByLab || [...(model?.cells ?? [])].some(importsLab);
}

/** Return true for the model of a notebook whose metadata marks it as a lecture. */
export function isLecture(model) {
  return model.getMetadata("labkit")?.lecture === true;
}

/** Return true while a notebook is shown as slides. */
export function isPresenting() {
  return document.body.dataset.jpDeckMode === "presenting";
}

/** Return the notebook in the current tab if it's a lesson, or else null. */
export function currentLesson(app) {
  const panel = app.shell.currentWidget;
  return panel?.hasClass("jp-NotebookPanel") && isLesson(panel.model) ? panel.content : null;
}

/** Return true while a cell runs or waits for its turn. */
export function isExecuting(cell) {
  return cell.model.executionState === "running";
}

/** Call `action` whenever a session's kernel restarts, whether someone asked for that or it has crashed. */
export function onKernelRestart(sessionContext, action) {
  sessionContext.statusChanged.connect((_, status) => {
    if (status.endsWith("restarting")) action();
  });
}

/** Return "down", "restarting" or "up" for a cell that shows labkit/lesson/restart_button.py, or else undefined. */
export function brokerState(cell) {
  return cell.node.querySelector("[data-labkit-broker]")?.dataset.labkitBroker;
}

/** Let any cell be the first to run, as in the lab's own kernels. */
export function addKernelSetup(app) {
  const execute = app.commands.execute.bind(app.commands);
  app.commands.execute = (command, args) => {
    if (command.startsWith("notebook:run") && currentLesson(app)?.activeCell?.model.type === "code") {
      const kernel = app.shell.currentWidget.sessionContext.session?.kernel;
      if (kernel && kernel.status !== "dead") {
        kernel.requestExecute({ code: PREPARE_KERNEL, silent: true, store_history: false, stop_on_error: false });
      }
    }
    return execute(command, args);
  };
}

/** Open terminals next to the learner's programs, as long as the document that was last in front is a lesson. */
export function addLessonTerminals(app) {
  let context = app.shell.currentWidget?.context;
  app.shell.currentChanged?.connect(() => (context = app.shell.currentWidget?.context ?? context));
  const execute = app.commands.execute.bind(app.commands);
  app.commands.execute = (command, args) => {
    if (command === "terminal:create-new" && !args?.cwd && context && !context.isDisposed && isLesson(context.model)) {
      return execute(command, { ...args, cwd: context.localPath.split("/").slice(0, -1).join("/") });
    }
    return execute(command, args);
  };
}
