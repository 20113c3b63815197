// A notebook while it is presented. jupyterlab-slideshow shows the slide of the active cell; this decides which it is.
import { follow, outputOf, scrollerOf, stopFollowing } from "./scrolling.js";
import { fitSlides } from "./slide_fit.js";

export const SAVED_OUTPUT = "labkit-saved-output"; // the class of a cell whose output came from the file
const OVERLAP = 0.2; // the share of the screen that stays visible when a tall slide scrolls on
const MIN_HIDDEN = 12; // pixels below the screen's edge that are worth scrolling for

function isCode(cell) {
  return cell.model.type === "code";
}

function isRunning(cell) {
  return cell.model.executionState === "running";
}

function needsRun(cell) {
  if (!isCode(cell) || isRunning(cell) || !cell.model.sharedModel.getSource().trim()) return false;
  return cell.model.executionCount === null || cell.hasClass(SAVED_OUTPUT);
}

/** Return the cells of each slide, without speaker's notes. */
function slidesOf(notebook) {
  const slides = [];
  for (const cell of notebook.widgets) {
    const type = cell.model.getMetadata("slideshow")?.slide_type;
    if (type === "notes" || type === "skip") continue;
    if (type === "slide" || type === "subslide" || !slides.length) slides.push([]);
    slides.at(-1).push(cell);
  }
  return slides;
}

export class SlideShow {
  /** `onChange` is called whenever `status` may have changed. */
  constructor(commands, notebook, onChange) {
    this.commands = commands;
    this.notebook = notebook;
    this.onChange = onChange;
    this.fit = fitSlides(notebook);
    this.isEditing = false;
    this.session = notebook.parent.sessionContext;
    this.session.ready.then(onChange);
    notebook.stateChanged.connect(this.onStateChanged, this);
    this.move(0);
  }

  close() {
    this.fit.stop();
    this.notebook.stateChanged.disconnect(this.onStateChanged, this);
  }

  onStateChanged(notebook) {
    if (notebook.mode !== "edit") {
      this.isEditing = false;
    } else if (!this.isEditing) {
      // A click has put the cursor into code, where the next key would be typed.
      setTimeout(() => {
        if (!this.isEditing) this.select(notebook.activeCell);
      });
    }
    this.onChange();
  }

  get slides() {
    return slidesOf(this.notebook);
  }

  get position() {
    const { widgets, activeCellIndex } = this.notebook;
    return Math.max(0, this.slides.findLastIndex(([first]) => widgets.indexOf(first) <= activeCellIndex));
  }

  get cells() {
    return this.slides[this.position] ?? [];
  }

  /** A line that tells the presenter where they are, and what the next key does. */
  get status() {
    let hint = "Space: next slide";
    if (this.isEditing) {
      hint = "Editing. Shift+Enter: run the cell · Esc: stop editing";
    } else if (!this.session.isReady) {
      hint = "Starting Python…";
    } else if (this.cells.some(isRunning)) {
      hint = "Running…";
    } else if (this.cells.some(needsRun)) {
      hint = "Space: run the marked cell";
    } else if (this.position === this.slides.length - 1) {
      hint = "Esc: leave the slides";
    }
    return `${this.position + 1} / ${this.slides.length} · ${hint}`;
  }

  /** Run the slide's next cell; if there is none, show the rest of a tall slide, and then the next slide. */
  step() {
    const cell = this.cells.find(needsRun);
    const scroller = scrollerOf(this.notebook);
    if (cell) {
      this.run(cell);
    } else if (scroller.scrollHeight - scroller.clientHeight - scroller.scrollTop > MIN_HIDDEN) {
      stopFollowing();
      scroller.scrollTop += scroller.clientHeight * (1 - OVERLAP);
    } else {
      this.move(1);
      // A slide that starts with a folded cell would be blank until that cell runs.
      const [first] = this.cells;
      if (first?.inputHidden && needsRun(first)) this.run(first);
    }
  }

  /** Go this many slides forward or back without running anything. */
  move(distance) {
    const cells = this.slides[this.position + distance];
    if (!cells) return;
    stopFollowing();
    this.select(cells.find(needsRun) ?? cells[0]);
    scrollerOf(this.notebook).scrollTop = 0;
    this.fit.refit();
  }

  /** Run all of the slide's code cells, whether or not they have run before. */
  rerun() {
    for (const cell of this.cells.filter(isCode)) this.run(cell);
  }

  run(cell) {
    // Before the kernel has started, JupyterLab would ask the presenter to choose one.
    if (!this.session.isReady) return;
    this.select(cell);
    cell.removeClass(SAVED_OUTPUT);
    this.commands.execute("notebook:run-cell").finally(() => {
      const next = !this.notebook.isDisposed && !this.isEditing && this.cells.find(needsRun);
      if (next && this.cells.includes(cell)) {
        this.select(next);
        follow(this.notebook, () => [outputOf(cell), next.node]);
      }
      this.onChange();
    });
    this.onChange();
  }

  /** Put the cursor into this cell; by default into the marked code, or the slide's first open code cell. */
  edit(cell) {
    const open = this.cells.filter((candidate) => isCode(candidate) && !candidate.inputHidden);
    cell ??= open.includes(this.notebook.activeCell) ? this.notebook.activeCell : open[0];
    if (!open.includes(cell)) return;
    this.select(cell);
    this.isEditing = true;
    this.notebook.mode = "edit";
    cell.editor.focus();
  }

  select(cell) {
    this.notebook.mode = "command";
    this.notebook.deselectAll();
    this.notebook.activeCellIndex = this.notebook.widgets.indexOf(cell);
    cell.node.focus({ preventScroll: true });
  }
}
