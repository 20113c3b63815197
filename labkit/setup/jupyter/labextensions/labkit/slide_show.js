// A notebook while it is presented. jupyterlab-slideshow shows the slide of the active cell; this decides which it is.
import { brokerState, isLecture } from "./lessons.js";
import { follow, inputOf, outputOf, scrollerOf, stopFollowing } from "./scrolling.js";
import { fitSlides } from "./slide_fit.js";
import { chartsOf, layOut } from "./slide_layout.js";
import { SAVED_OUTPUT, autosave, recallPlace, rememberPlace } from "./slide_memory.js";
import { Voting, hasVoting } from "./voting.js";

const STATUS_INTERVAL = 300; // milliseconds; there is no signal for a change in a widget, such as Restart RabbitMQ
const OVERLAP = 0.2; // the share of the screen that stays visible when a tall slide scrolls on
const MIN_HIDDEN = 12; // pixels below the screen's edge that are worth scrolling for
const LECTURE = "labkit-lecture"; // the class of the page and the notebook, if its metadata has `labkit.lecture`

function isCode(cell) {
  return cell.model.type === "code";
}

function isRunning(cell) {
  return cell.model.executionState === "running" || brokerState(cell) === "restarting";
}

function needsRun(cell) {
  if (!isCode(cell) || isRunning(cell) || !cell.model.sharedModel.getSource().trim()) return false;
  return cell.model.executionCount === null || cell.hasClass(SAVED_OUTPUT) || Boolean(brokerState(cell));
}

/** Return true if running this cell would scroll past text or code that hasn't been on the screen yet. */
function endsBelowScreen(scroller, cell) {
  return inputOf(cell).getBoundingClientRect().bottom - scroller.getBoundingClientRect().bottom > 2 * MIN_HIDDEN;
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

/** JupyterLab does this for the active cell too, but not while it is still loading the notebook. */
function expandSectionsAround(notebook, cell) {
  let innerLevel = Infinity;
  for (const above of notebook.widgets.slice(0, notebook.widgets.indexOf(cell) + 1).reverse()) {
    const level = above.model.sharedModel.getSource().match(/^#+(?= )/)?.[0].length;
    if (above.model.type === "markdown" && level < innerLevel) {
      above.headingCollapsed = false;
      innerLevel = level;
    }
  }
}

export class SlideShow {
  /** `onChange` is called whenever `status` may have changed. */
  constructor(commands, notebook, onChange) {
    this.commands = commands;
    this.notebook = notebook;
    this.voting = hasVoting ? new Voting(this) : null;
    this.onChange = () => {
      this.voting?.update();
      onChange();
    };
    this.isLecture = isLecture(notebook.model);
    notebook.toggleClass(LECTURE, this.isLecture);
    document.body.classList.toggle(LECTURE, this.isLecture);
    this.fit = fitSlides(notebook);
    this.isEditing = false;
    this.isClosed = false;
    this.chart = null; // the output that has the screen to itself
    this.seenCharts = new Set();
    this.panel = notebook.parent;
    this.session = this.panel.sessionContext;
    this.timer = setInterval(this.onChange, STATUS_INTERVAL);
    notebook.stateChanged.connect(this.onStateChanged, this);
    this.resume(recallPlace(this.panel));
  }

  /** Start at the place where the page was reloaded, or else at the active cell. */
  async resume(place) {
    const first = this.slides[place?.position]?.[0];
    if (first) {
      expandSectionsAround(this.notebook, first);
      this.select(first);
    }
    this.move(0);
    if (!first) return;
    // JupyterLab renders cells and their outputs one by one.
    await Promise.all(this.cells.map((cell) => cell.ready));
    await new Promise(requestAnimationFrame);
    if (!this.isClosed && this.cells[0] === first) this.display(this.charts[place.chart]);
  }

  close() {
    this.isClosed = true;
    clearInterval(this.timer);
    rememberPlace(this.panel, null);
    this.voting?.close();
    this.fit.stop();
    this.notebook.removeClass(LECTURE);
    document.body.classList.remove(LECTURE);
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

  get charts() {
    return this.cells.flatMap(chartsOf);
  }

  get nextChart() {
    return this.charts.find((chart) => !this.seenCharts.has(chart));
  }

  get restartButton() {
    const cell = this.cells.find((candidate) => brokerState(candidate) === "down");
    return cell?.node.querySelector(".widget-html:has([data-labkit-broker]) + button");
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
    } else if (this.restartButton) {
      hint = "Space: restart RabbitMQ";
    } else if (this.voting?.hasHiddenVotes) {
      hint = "Space: show the votes";
    } else if (this.cells.some(needsRun)) {
      hint = this.isLecture ? "Space: run" : "Space: run the marked cell";
    } else if (this.nextChart) {
      hint = "Space: show the chart";
    } else if (this.position === this.slides.length - 1) {
      hint = "Esc: leave the slides";
    }
    return `${this.position + 1} / ${this.slides.length} · ${hint}`;
  }

  /** Run the slide's next cell; if there is none, show the rest of a tall slide, its charts, and then the next slide. */
  step() {
    const cell = this.cells.find(needsRun);
    const scroller = scrollerOf(this.notebook);
    if (this.cells.map(brokerState).includes("restarting")) return;
    // An impatient key press would skip the animation.
    if (this.isLecture && this.cells.some(isRunning)) return;
    if (this.restartButton) {
      this.restartButton.click();
    } else if (this.voting?.hasHiddenVotes) {
      this.voting.showBars();
      this.onChange();
    } else if (cell && !endsBelowScreen(scroller, cell)) {
      this.run(cell);
    } else if (scroller.scrollHeight - scroller.clientHeight - scroller.scrollTop > MIN_HIDDEN) {
      stopFollowing();
      scroller.scrollTop += scroller.clientHeight * (1 - OVERLAP);
    } else if (this.nextChart) {
      this.display(this.nextChart);
    } else {
      this.move(1);
      // A slide that starts with a folded cell would be blank until that cell runs. In a lecture, text may come first.
      const first = this.isLecture ? this.cells.find(needsRun) : this.cells[0];
      if (first?.inputHidden && needsRun(first)) this.run(first);
    }
  }

  /** Go back one screen, which is a QR code, a chart or a slide. */
  back() {
    if (this.voting?.hideBars()) return;
    if (this.chart) {
      this.seenCharts.delete(this.chart);
      this.display(this.charts[this.charts.indexOf(this.chart) - 1]);
    } else if (this.position > 0) {
      this.move(-1);
      this.seenCharts = new Set(this.charts);
      this.display(this.charts.at(-1));
    }
  }

  /** Go this many slides forward or back without running anything. */
  move(distance) {
    const cells = this.slides[this.position + distance];
    if (!cells) return;
    this.select(cells.find(needsRun) ?? cells[0]);
    this.seenCharts.clear();
    this.display();
  }

  /** Show one of the slide's charts alone, or by default the rest of the slide. */
  display(chart = null) {
    stopFollowing();
    this.chart = chart;
    if (chart) this.seenCharts.add(chart);
    layOut(this.notebook, this.cells, chart);
    rememberPlace(this.panel, { position: this.position, chart: this.charts.indexOf(chart) });
    scrollerOf(this.notebook).scrollTop = 0;
    this.fit.refit();
    this.onChange();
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
    if (this.chart) this.display();
    this.commands.execute("notebook:run-cell").finally(() => {
      if (this.isClosed || this.notebook.isDisposed) return;
      if (!this.isEditing && this.cells.includes(cell)) this.showResult(cell);
      autosave(this.commands, this.panel);
      this.onChange();
    });
    this.onChange();
  }

  /** Mark the next cell to run. If this cell produced nothing but charts, go straight to the first one. */
  showResult(cell) {
    const next = this.cells.find(needsRun);
    if (next) this.select(next);
    const charts = chartsOf(cell);
    if (charts.length) {
      // A finished progress bar leaves an empty output behind.
      const hasMore = cell.outputArea.widgets.some(({ node }) => !charts.includes(node) && node.innerText.trim());
      this.display(hasMore ? null : charts[0]);
    } else if (next) {
      follow(this.notebook, () => [outputOf(cell), next.node]);
    }
  }

  /** Put the cursor into this cell; by default into the marked code, or the slide's first open code cell. */
  edit(cell) {
    const open = this.cells.filter((candidate) => isCode(candidate) && !candidate.inputHidden);
    cell ??= open.includes(this.notebook.activeCell) ? this.notebook.activeCell : open[0];
    if (!open.includes(cell)) return;
    if (this.chart) this.display();
    this.select(cell);
    this.isEditing = true;
    this.notebook.mode = "edit";
    cell.editor.focus();
    // jupyterlab-slideshow focuses the cell when the notebook is saved or first changed, which would end the editing.
    cell.node.focus = (options) => {
      if (this.isClosed || !this.isEditing) HTMLElement.prototype.focus.call(cell.node, options);
    };
  }

  select(cell) {
    this.notebook.mode = "command";
    this.notebook.deselectAll();
    this.notebook.activeCellIndex = this.notebook.widgets.indexOf(cell);
    cell.node.focus({ preventScroll: true });
  }
}
