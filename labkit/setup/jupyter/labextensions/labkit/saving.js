// Save a lesson a moment after every edit, run and answer. JupyterLab's own autosave would wait two minutes.
import { isLesson, isPresenting } from "./lessons.js";

const DELAY = 1000; // milliseconds from a change to its save, and at least that long from one save to the next
const INPUT_EVENTS = ["keydown", "pointerdown", "input"];

const savers = new WeakMap(); // by context, which all views of a notebook share

/** Call `action` when a cell is added, removed, edited, started or finished, and when its outputs change. */
function onWork(model, action) {
  function watch(cell) {
    // Metadata doesn't count, because merely opening a notebook changes it.
    cell.sharedModel.changed.connect((_, change) => change.sourceChange && action());
    cell.stateChanged.connect((_, change) => change.name.startsWith("execution") && action());
    cell.outputs?.changed.connect(() => action());
  }
  for (const cell of model.cells) watch(cell);
  model.cells.changed.connect((_, change) => {
    for (const cell of change.newValues) watch(cell);
    action();
  });
}

/** Make each save wait for the one before. Otherwise JupyterLab would take the first for someone else's change. */
function queueSaves(context) {
  const save = context.save.bind(context);
  let previous = Promise.resolve();
  context.save = () => {
    const saving = previous.then(() => (context.isDisposed ? undefined : save()));
    previous = saving.catch(() => {});
    return saving;
  };
}

/** jupyterlab-slideshow focuses the cell whenever the notebook becomes saved or unsaved. Let the user keep typing. */
function keepFocusOnSlides({ content }, model) {
  model.stateChanged.connect(() => {
    const node = content.activeCell?.node;
    if (!isPresenting() || !node?.contains(document.activeElement)) return;
    node.focus = () => {};
    queueMicrotask(() => delete node.focus);
  });
}

class Saver {
  constructor(app, context) {
    this.app = app;
    this.context = context;
    this.hasUnsavedWork = false;
    this.isSaving = false;
    this.hasFailed = false;
    // Two browser tabs share a kernel, so an answer shows up in both. Only the tab that was used last may save it.
    this.isUsedElsewhere = false;
    this.otherTabs = new BroadcastChannel(`labkit-saving ${app.serviceManager.serverSettings.baseUrl}`);
    this.otherTabs.onmessage = ({ data: path }) => {
      if (path === context.path) this.isUsedElsewhere = true;
    };
    context.disposed.connect(() => this.otherTabs.close());
    context.saveState.connect((_, state) => {
      if (state === "completed") this.hasFailed = false;
    });
    context.sessionContext.statusChanged.connect((_, status) => {
      if (status === "busy") this.hasFailed = false;
    });
    queueSaves(context);
    onWork(context.model, () => this.noteWork());
  }

  get maySave() {
    const { context } = this;
    if (context.isDisposed || this.hasFailed) return false;
    if (!context.contentsModel?.writable || context.model.collaborative) return false;
    return this.app.commands.isToggled("docmanager:toggle-autosave") && isLesson(context.model);
  }

  noteInput() {
    this.isUsedElsewhere = false;
    this.otherTabs.postMessage(this.context.path);
  }

  async noteWork() {
    if (this.isUsedElsewhere) return;
    this.hasUnsavedWork = true;
    if (this.isSaving) return;
    this.isSaving = true;
    while (this.hasUnsavedWork) {
      await new Promise((resolve) => setTimeout(resolve, DELAY));
      if (!this.maySave) break;
      if (await this.serverAnswers()) await this.save();
    }
    this.isSaving = false;
  }

  /** Return false while the lab is stopped or the network is down, when a save would only open an error dialog. */
  async serverAnswers() {
    try {
      await this.app.serviceManager.contents.get(this.context.path, { content: false });
      return true;
    } catch (error) {
      return error.response?.status === 404; // saving brings a deleted file back
    }
  }

  async save() {
    this.hasUnsavedWork = false;
    try {
      await this.context.save();
    } catch {
      // JupyterLab has shown a dialog about a full disk or a changed file. Repeat it only once the kernel runs again.
      this.hasFailed = true;
    }
  }
}

export function addSaving(app) {
  app.docRegistry.addWidgetExtension("Notebook", {
    createNew(panel, context) {
      keepFocusOnSlides(panel, context.model);
      context.ready.then(() => {
        if (!savers.has(context)) savers.set(context, new Saver(app, context));
      });
    },
  });
  const noteInput = () => savers.get(app.shell.currentWidget?.context)?.noteInput();
  for (const name of INPUT_EVENTS) window.addEventListener(name, noteInput, true);
}
