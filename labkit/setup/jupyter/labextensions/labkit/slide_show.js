// A notebook while it is presented. jupyterlab-slideshow shows the slide of the active cell; this decides which it is.
import { DEAD_WIDGET, isQuestion, neededCell, runUnseen, setUpAgain } from "./catching_up.js";
import { brokerState, isExecuting, isLecture } from "./lessons.js";
import { unfinishedStep } from "./outcomes.js";
import { follow, inputOf, outputOf, scrollerOf, stopFollowing } from "./scrolling.js";
import { fitSlides } from "./slide_fit.js";
import { chartsOf, layOut, showFinding, showSetup } from "./slide_layout.js";
import { SAVED_OUTPUT, recall, remember } from "./slide_memory.js";
import { confirmStartOver } from "./start_over.js";
import { Voting, hasVoting } from "./voting.js";

const STATUS_INTERVAL = 300; // milliseconds; there is no signal for a change in a widget, such as Restart RabbitMQ
const OVERLAP = 0.2; // the share of the screen that stays visible when a tall slide scrolls on
const MIN_HIDDEN = 12; // pixels below the screen's edge that are worth scrolling for
const LECTURE = "labkit-lecture"; // the class of the page and the notebook, if its metadata has `labkit.lecture`

function isCode(cell) {
  return cell.model.type === "code";
}

function isRunning(cell) {
  return isExecuting(cell) || brokerState(cell) === "restarting";
}

function needsRun(cell) {
  if (!isCode(cell) || isRunning(cell) || !cell.model.sharedModel.getSource().trim()) return false;
  const isOutdated = cell.hasClass(SAVED_OUTPUT) || cell.hasClass(DEAD_WIDGET);
  return cell.model.executionCount === null || isOutdated || Boolean(brokerState(cell));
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
  /** `edits` is from slide_edits.js. `onChange` is called whenever `status` may have changed. */
  constructor(commands, notebook, edits, onChange) {
    this.commands = commands;
    this.notebook = notebook;
    this.edits = edits;
    edits.enterSlides();
    this.voting = hasVoting ? new Voting(this) : null;
    this.onChange = () => {
      this.voting?.update();
      if (!notebook.isDisposed) {
        showSetup(notebook, this.cells);
        showFinding(this.cells);
      }
      onChange();
    };
    this.isLecture = isLecture(notebook.model);
    notebook.toggleClass(LECTURE, this.isLecture);
    document.body.classList.toggle(LECTURE, this.isLecture);
    this.fit = fitSlides(notebook);
    this.isEditing = false;
    this.isClosed = false;
    this.isBusy = false; // with something that no cell on the slide shows
    this.chart = null; // the output that has the screen to itself
    this.seenCharts = new Set();
    this.panel = notebook.parent;
    this.session = this.panel.sessionContext;
    this.timer = setInterval(this.onChange, STATUS_INTERVAL);
    notebook.stateChanged.connect(this.onStateChanged, this);
    this.resume(recall(this.panel, "place"));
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
    remember(this.panel, { place: null });
    this.edits.leaveSlides();
    this.voting?.close();
    this.fit.stop();
    this.notebook.removeClass(LECTURE);
    document.body.classList.remove(LECTURE);
    this.notebook.stateChanged.disconnect(this.onStateChanged, this);
  }

  onStateChanged(notebook) {
    if (notebook.mode !== "edit") {
      if (this.isEditing) this.edits.backUp();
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

  /** How many slides Space advances. It passes over the results of an experiment that didn't finish. */
  get stride() {
    const ahead = this.slides.slice(this.position + 1);
    const lacksResult = (cells) => cells.some((cell) => this.cells.includes(unfinishedStep(this.notebook, cell)));
    return 1 + Math.max(0, ahead.findIndex((cells) => !lacksResult(cells)));
  }

  get restartButton() {
    const cell = this.cells.find((candidate) => brokerState(candidate) === "down");
    return cell?.node.querySelector(".widget-html:has([data-labkit-broker]) + button");
  }

  /** True if the kernel can take a cell. Before it has started, JupyterLab would ask the presenter to choose one. */
  get hasKernel() {
    return this.session.isReady && !this.session.kernelDisplayStatus.endsWith("restarting");
  }

  /** A line that tells the presenter where they are, and what the next key does. */
  get status() {
    let hint = "Space: next slide";
    if (this.isEditing) {
      hint = "Editing. Shift+Enter: run the cell · Esc: stop editing";
    } else if (!this.hasKernel) {
      hint = "Starting Python…";
    } else if (this.isBusy || this.cells.some(isRunning)) {
      hint = "Running…";
    } else if (this.restartButton) {
      hint = "Space: restart RabbitMQ";
    } else if (this.voting?.hasHiddenVotes) {
      hint = "Space: show the votes";
    } else if (this.cells.some(needsRun)) {
      hint = this.isLecture ? "Space: run" : "Space: run the marked cell";
    } else if (this.nextChart) {
      hint = "Space: show the chart";
    } else if (this.stride > 1) {
      hint = "Space: skip the results · Ctrl+Enter: run again";
    } else if (this.position === this.slides.length - 1) {
      hint = "Esc: leave the slides";
    }
    const parts = [`${this.position + 1} / ${this.slides.length}`, hint];
    if (!this.isEditing && this.edits.update().some((cell) => this.cells.includes(cell))) parts.push(this.edits.whereabouts);
    return parts.filter(Boolean).join(" · ");
  }

  /** Run the slide's next cell; if there is none, show the rest of a tall slide, its charts, and then the next slide. */
  step() {
    const cell = this.cells.find(needsRun);
    const scroller = scrollerOf(this.notebook);
    if (this.isBusy || this.cells.map(brokerState).includes("restarting")) return;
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
      this.move(this.stride);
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
    remember(this.panel, { place: { position: this.position, chart: this.charts.indexOf(chart) } });
    scrollerOf(this.notebook).scrollTop = 0;
    this.fit.refit();
    this.onChange();
  }

  /** Run all of the slide's code cells, whether or not they have run before. */
  rerun() {
    for (const cell of this.cells.filter(isCode)) this.run(cell);
  }

  /** `supplied` are the cells that have just been run for this one's sake. */
  run(cell, supplied = []) {
    if (!this.hasKernel) return;
    const unfinished = unfinishedStep(this.notebook, cell);
    if (unfinished && !this.cells.includes(unfinished)) {
      this.catchUp(cell, unfinished, supplied);
      return;
    }
    setUpAgain(this.panel);
    this.select(cell);
    cell.node.classList.remove(SAVED_OUTPUT, DEAD_WIDGET);
    if (this.chart) this.display();
    this.commands.execute("notebook:run-cell").finally(() => {
      if (this.isClosed || this.notebook.isDisposed) return;
      const needed = neededCell(this.notebook, cell);
      if (needed && !supplied.includes(needed)) {
        this.catchUp(cell, needed, supplied);
      } else if (!this.isEditing && this.cells.includes(cell)) {
        this.showResult(cell);
      }
      this.onChange();
    });
    this.onChange();
  }

  /** Run the cell that another one has to wait for: a question out of sight, and an experiment on its own slide. */
  async catchUp(cell, needed, supplied) {
    const isWaiting = () => !this.isClosed && !this.isEditing && this.cells.includes(cell);
    const position = this.slides.findIndex((cells) => cells.includes(needed));
    cell.model.clearExecution();
    if (!isWaiting()) return;
    if (position >= 0 && !isQuestion(needed)) {
      this.move(position - this.position);
      this.run(needed);
      return;
    }
    await this.whileBusy(runUnseen(this.panel, needed));
    if (isWaiting()) this.run(cell, [...supplied, needed]);
  }

  /** Ignore Space until this promise has settled. */
  async whileBusy(promise) {
    this.isBusy = true;
    await promise.catch(console.warn);
    this.isBusy = false;
  }

  /** Once the presenter has confirmed, make the slides, the kernel and the phones ready for the next group. */
  async startOver() {
    await this.edits.backUp();
    const isConfirmed = await confirmStartOver(this.edits.whereabouts);
    if (this.isClosed) return;
    this.select(this.notebook.activeCell);
    if (!isConfirmed) return;
    this.edits.undo();
    const clear = () => this.notebook.widgets.filter(isCode).forEach((cell) => cell.model.clearExecution());
    clear();
    const restart = this.whileBusy(this.session.restartKernel());
    this.move(-this.position);
    this.voting?.startOver();
    await restart;
    clear(); // a cell that was running may have added to its output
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
  }

  select(cell) {
    this.notebook.mode = "command";
    this.notebook.deselectAll();
    this.notebook.activeCellIndex = this.notebook.widgets.indexOf(cell);
    cell.node.focus({ preventScroll: true });
  }
}
