// An edit made on a slide belongs to that showing. The notebook's file stays as written, and a backup gets the edit.
import { restOfSection } from "./outcomes.js";
import { recall, remember } from "./slide_memory.js";

const NOTICE_TIME = 15_000; // milliseconds

// labkit/commands/lessons/presentation.py sets this while a teacher edits a course.
const editsLast = JSON.parse(document.getElementById("jupyter-config-data").textContent).labkitEditsLast;
const editsByPanel = new WeakMap();

const sourceOf = (cell) => cell.model.sharedModel.getSource();
const withoutOutputs = (cell) => (cell.cell_type === "code" ? { ...cell, outputs: [], execution_count: null } : cell);

/** Return a free path beside a notebook, named like the backups of labkit/base/paths.py. */
async function backupPath(contents, path) {
  const now = new Date();
  const [date, time] = new Date(now - now.getTimezoneOffset() * 60_000).toISOString().split("T");
  const stem = `${path.replace(/\.ipynb$/, "")}-${date}-${time.slice(0, 5).replace(":", "")}`;
  const folder = await contents.get(path.split("/").slice(0, -1).join("/"));
  const taken = new Set(folder.content.map((file) => file.path));
  let free = `${stem}.ipynb`;
  for (let number = 2; taken.has(free); number += 1) free = `${stem}-${number}.ipynb`;
  return free;
}

class SlideEdits {
  constructor(app, panel) {
    this.app = app;
    this.panel = panel;
    this.edits = {}; // by cell id: the source as `written`, and as `edited`
    this.written = null; // on the slides, each cell's source as written, by its id
    this.backup = ""; // the path of this showing's backup
    this.backedUp = "{}";
    this.mentioned = "";
    this.hasFailed = false;
    this.writing = Promise.resolve();
    this.wholeNotebook = panel.model.toJSON.bind(panel.model);
    panel.model.toJSON = () => this.asWritten(); // this is what JupyterLab saves
    panel.context.saveState.connect(() => this.backUp());
    this.resume(recall(panel, "slideEdits"));
  }

  /** Put back the edits from before a page reload. */
  resume(earlier) {
    if (!earlier) return;
    Object.assign(this, earlier);
    for (const cell of this.panel.content.widgets) {
      const edit = this.edits[cell.model.id];
      if (edit?.written === sourceOf(cell)) cell.model.sharedModel.setSource(edit.edited);
    }
  }

  /** Count every change from now on as made on a slide. */
  enterSlides() {
    if (editsLast) return;
    this.update();
    this.written = new Map();
    for (const cell of this.panel.content.widgets) {
      this.written.set(cell.model.id, this.edits[cell.model.id]?.written ?? sourceOf(cell));
    }
  }

  leaveSlides() {
    this.backUp().then(() => this.mention());
    this.written = null;
  }

  /** Outside the slides, an edit from them looks like any other, so say once that saving won't keep it. */
  mention() {
    const { whereabouts } = this;
    if (!whereabouts || whereabouts === this.mentioned) return;
    this.mentioned = whereabouts;
    const message = `What you edited on the slides lasts only for this showing. ${whereabouts}.`;
    this.app.commands.execute("apputils:notify", { message, options: { autoClose: NOTICE_TIME } });
  }

  /** Take note of changes, and return the edited cells. A cell that is changed outside the slides keeps all of its edits. */
  update() {
    if (this.panel.isDisposed) return [];
    const cells = this.panel.content.widgets;
    const edits = {};
    for (const cell of cells) {
      const { id } = cell.model;
      const edited = sourceOf(cell);
      const earlier = this.edits[id];
      if (!this.written && edited !== earlier?.edited) continue;
      const written = earlier?.written ?? this.written.get(id) ?? edited;
      if (edited !== written) edits[id] = { written, edited };
    }
    this.edits = edits;
    remember(this.panel, { slideEdits: { edits, backup: this.backup, backedUp: this.backedUp } });
    return cells.filter((cell) => cell.model.id in edits);
  }

  /** Return the notebook's JSON without the edits, and without the outputs that may have come from them. */
  asWritten() {
    const { content } = this.panel;
    const affected = this.update().flatMap((cell) => restOfSection(content, cell));
    const notebook = this.wholeNotebook();
    for (const cell of affected) {
      const index = content.widgets.indexOf(cell);
      const source = this.edits[cell.model.id]?.written ?? sourceOf(cell);
      notebook.cells[index] = { ...withoutOutputs(notebook.cells[index]), source };
    }
    return notebook;
  }

  /** Write the edited notebook to the backup if the edits have changed. Resolves when that has succeeded or failed. */
  backUp() {
    const hasEdits = this.update().length > 0;
    const edits = JSON.stringify(this.edits);
    if (!hasEdits || edits === this.backedUp) return this.writing;
    const { contents } = this.app.serviceManager;
    const notebook = this.wholeNotebook();
    const content = { ...notebook, cells: notebook.cells.map(withoutOutputs) };
    this.writing = this.writing.then(async () => {
      try {
        this.backup ||= await backupPath(contents, this.panel.context.path);
        await contents.save(this.backup, { type: "notebook", format: "json", content });
        this.backedUp = edits;
        this.hasFailed = false;
      } catch (error) {
        console.warn(error);
        this.hasFailed = true;
      }
    });
    return this.writing;
  }

  /** Where the edits are kept, or "" if there are none. */
  get whereabouts() {
    if (!this.update().length) return "";
    if (this.hasFailed) return "Edits couldn't be backed up";
    return this.backup && `Edits kept in ${this.backup}`;
  }

  /** Restore the cells as written. The next edit gets a backup of its own. */
  undo() {
    for (const cell of this.update()) cell.model.sharedModel.setSource(this.edits[cell.model.id].written);
    this.backup = "";
    this.backedUp = "{}";
    this.update();
  }
}

/** Return the slide edits of a notebook that has finished loading. */
export function slideEditsOf(app, panel) {
  if (!editsByPanel.has(panel)) editsByPanel.set(panel, new SlideEdits(app, panel));
  return editsByPanel.get(panel);
}
