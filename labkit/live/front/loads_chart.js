// The scrolling load chart. Each frame from live_loads.py has the whole window, and the chart moves it to the left
// until the next one arrives.
import { add, clamp, setAttribute, setStyle, setText } from "./dom.js";

const SCROLL_INTERVAL = 100;  // ms between two drawings
const LANE_FILL = 0.86;       // the share of a lane that the highest value takes
const DIGIT_WIDTH = 0.62;     // em
const LINE = 1.15;            // em; the height of a label
const AUTOMATIC_REMARKS = [["auto-ack hides the load", 10.6], ["auto-ack", 4.2]];  // with their widths in em
const TICK_STEPS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600];  // seconds
const MIN_TICK_DISTANCE = 5;  // em

// Keep exactly `count` children in `parent`, and return them.
function pool(parent, count, create) {
  while (parent.children.length > count) parent.lastChild.remove();
  while (parent.children.length < count) create();
  return [...parent.children];
}

function addShape(parent, tag, attributes) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  return parent.appendChild(element);
}

function agoText(seconds) {
  if (!seconds) return "";
  return seconds % 60 ? `${seconds} s ago` : `${seconds / 60} min ago`;
}

// Return a path with a closed shape for each stretch of steps above zero.
function areaPath(steps, baseline) {
  return steps.filter((step) => step.value).map(({ left, right, y }, index, loaded) => {
    const start = loaded[index - 1]?.right === left ? "" : `M${left} ${baseline}`;
    const end = loaded[index + 1]?.left === right ? "" : `V${baseline}Z`;
    return `${start}V${y.toFixed(1)}H${right}${end}`;
  }).join("");
}

class LoadLane {
  constructor(parent) {
    this.element = add(parent, "div", { class: "lk-load-lane", role: "row" });
    this.name = add(this.element, "div", { class: "lk-load-name", role: "rowheader" });
    this.scale = add(this.element, "div", { class: "lk-load-scale", "aria-hidden": "true" });
    this.top = add(this.scale, "span");
    this.zero = add(this.scale, "span", {}, "0");
    this.plot = add(this.element, "div", { class: "lk-load-plot", "aria-hidden": "true" });
    this.gaps = add(this.plot, "div", { class: "lk-load-gaps" });
    this.brief = add(this.plot, "div", { class: "lk-load-brief" });
    const svg = addShape(this.plot, "svg", {});
    this.baseline = addShape(svg, "path", { class: "lk-load-baseline" });
    this.ready = addShape(svg, "path", {});
    this.unacked = addShape(svg, "path", { class: "unacked" });
    this.labels = add(this.plot, "div", { class: "lk-load-labels" });
    this.automatic = add(this.plot, "div", { class: "lk-load-remark" });
    this.gone = add(this.plot, "div", { class: "lk-load-remark trouble" });
    this.current = add(this.element, "div", { class: "lk-load-current", role: "cell" });
  }

  // `view` has the plot's size, the font size, `x(time)`, and the period for which a sample is `overdue`, if any.
  draw(lane, view) {
    const isGone = lane.gone !== null;
    setText(this.name, lane.rescaled ? `${lane.name} (rescaled)` : lane.name);
    setText(this.top, lane.top.toLocaleString("en-US"));
    this.zero.hidden = view.height < 2.6 * view.em;
    this.element.dataset.kind = lane.kind;
    setAttribute(this.name, "title", lane.name);
    const isUnknown = lane.current === null || view.overdue;
    setText(this.current, isGone ? "✕" : isUnknown ? "?" : lane.current.toLocaleString("en-US"));
    this.element.classList.toggle("gone", isGone);
    const y = (value) => view.height * (1 - LANE_FILL * value / lane.top) - 1;
    const placed = (periods) => periods
      .map(([start, end, value]) => ({ left: view.x(start), right: view.x(end), y: y(value), value }))
      .filter(({ left, right }) => right > left);
    const steps = placed(lane.steps);
    const certain = placed(lane.certain);
    setAttribute(this.baseline, "d", certain.map(({ left, right }) => `M${left} ${y(0)}H${right}`).join(""));
    setAttribute(this.ready, "class", lane.kind === "queue" ? "ready" : "own");
    setAttribute(this.ready, "d", lane.has_ready ? areaPath(steps, y(0)) : "");
    setAttribute(this.unacked, "d", areaPath(placed(lane.unacked), y(0)));
    this.#drawPeriods(this.gaps, view.overdue && !isGone ? [...lane.gaps, view.overdue] : lane.gaps, view);
    this.#drawPeriods(this.brief, lane.brief, view);
    this.#drawLabels(lane, certain, view);
    this.#drawRemarks(lane, steps, view);
  }

  #drawPeriods(layer, periods, view) {
    const spans = periods.map((period) => period.map(view.x)).filter(([left, right]) => right > left);
    pool(layer, spans.length, () => add(layer, "div")).forEach((element, index) => {
      const [left, right] = spans[index];
      setStyle(element, `left:${left}px;width:${right - left}px`);
    });
  }

  #drawLabels(lane, steps, view) {
    const line = LINE * view.em;
    const isStack = lane.has_ready && lane.kind !== "queue";
    const labels = steps
      .map((step) => ({
        ...step,
        text: step.value ? step.value.toLocaleString("en-US") : lane.zero,
        inside: !isStack && view.height - step.y >= line,
      }))
      .filter(({ left, right, y, text, inside }) => (inside || y >= line) && right - left >= (text.length * DIGIT_WIDTH + 0.15) * view.em);
    pool(this.labels, labels.length, () => add(this.labels, "span")).forEach((element, index) => {
      const { left, right, y, value, text, inside } = labels[index];
      setText(element, text);
      setAttribute(element, "class", !value ? "zero" : inside && lane.kind !== "queue" ? "on-amber" : "");
      setStyle(element, `left:${left}px;width:${right - left}px;top:${inside ? y + 1 : y - line - 1}px`);
    });
  }

  #drawRemarks(lane, steps, view) {
    const end = lane.gone === null ? view.width : view.x(lane.gone);
    const room = (view.width - end) / view.em;
    setText(this.gone, room > 8 ? "✕ disconnected" : room > 1.2 ? "✕" : "");
    setStyle(this.gone, `left:${end}px`);
    // The remark goes where the worker last received such a message, and never on top of a load.
    const at = lane.automatic === null ? 0 : view.x(lane.automatic);
    const loaded = steps.filter((step) => step.value);
    const from = Math.max(0, ...loaded.filter((step) => step.left < at).map((step) => step.right));
    const until = Math.min(end, ...loaded.filter((step) => step.left >= at).map((step) => step.left));
    const [text, width] = AUTOMATIC_REMARKS.find(([, needed]) => at && until - from >= needed * view.em) ?? ["", 0];
    setText(this.automatic, text);
    setStyle(this.automatic, `left:${Math.min(Math.max(at, from), until - width * view.em)}px`);
  }
}

export class LoadsChart {
  #frame = null;
  #arrived = 0;
  #lanes = [];
  #timer = null;
  #reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");

  constructor(parent) {
    this.root = add(parent, "div", { class: "lk-live lk-loads" });
    this.body = add(this.root, "div", { class: "lk-body" });
    this.title = add(this.body, "b", { class: "lk-load-title" });
    this.table = add(this.body, "div", { class: "lk-load-table", role: "table", "aria-label": "Load per worker" });
    const header = add(this.table, "div", { class: "lk-load-header", role: "row" });
    add(header, "div", { role: "cell" });
    this.axis = add(header, "div", { class: "lk-load-axis", "aria-hidden": "true" });
    add(header, "div", { role: "columnheader" }, "latest");
    const legend = add(this.body, "div", { class: "lk-load-legend" });
    add(legend, "span", { class: "unacked" }, "unacked");
    this.ownKey = add(legend, "span", { class: "own" }, "own queue");
    add(legend, "span", { class: "ready" }, "ready");
    this.briefKey = add(legend, "span", { class: "brief", title: "Tasks came and went between two reports" }, "brief tasks");
    add(legend, "span", { class: "no-data" }, "no data");
    this.note = add(legend, "div", { class: "lk-load-note" });
    this.resizes = new ResizeObserver(() => this.draw());
    this.resizes.observe(this.root);
  }

  show(frame) {
    if (!frame.queues) return;
    this.#frame = frame;
    this.#arrived = performance.now();
    const lanes = frame.queues.length + frame.workers.length;
    while (this.#lanes.length > lanes) this.#lanes.pop().element.remove();
    while (this.#lanes.length < lanes) this.#lanes.push(new LoadLane(this.table));
    this.ownKey.hidden = !frame.workers.some((lane) => lane.has_ready);
    this.briefKey.hidden = ![...frame.queues, ...frame.workers].some((lane) => lane.brief.length);
    const laneHeight = clamp(20 / lanes, 2.4, 5);
    setStyle(this.table, `grid-template-rows:repeat(${lanes},minmax(0,${frame.height ? "1fr" : `var(--lk-lane,${laneHeight}em)`})) auto`);
    setStyle(this.body, frame.height ? `height:${frame.height}px` : "");
    this.root.classList.toggle("sized", Boolean(frame.height));
    setText(this.title, frame.title);
    setText(this.note, frame.note);
    clearInterval(this.#timer);
    if (!frame.final) this.#timer = setInterval(() => this.draw(), this.#reducedMotion.matches ? 1000 : SCROLL_INTERVAL);
    this.draw();
  }

  draw() {
    const frame = this.#frame;
    if (!this.#lanes.length || document.hidden) return;
    const { clientWidth: width, clientHeight: height } = this.#lanes[0].plot;
    if (!width) return;
    const latest = frame.latest ?? 0;
    const age = frame.age + (performance.now() - this.#arrived) / 1000;
    // The right edge trails the samples by one interval, so that the curves reach it.
    const now = frame.final ? latest : latest + age - frame.interval;
    const view = {
      width,
      height,
      em: parseFloat(getComputedStyle(this.table).fontSize),
      overdue: !frame.final && age > frame.overdue ? [latest, now] : null,
      x: (time) => Math.round(10 * clamp(width * (1 - (now - time) / frame.window), 0, width)) / 10,
    };
    [...frame.queues, ...frame.workers].forEach((lane, index) => this.#lanes[index].draw(lane, view));
    this.#drawAxis(frame, view);
  }

  #drawAxis({ window, final }, { width, em }) {
    const step = TICK_STEPS.find((seconds) => seconds / window * width >= MIN_TICK_DISTANCE * em) ?? window;
    // The last label needs room to the left of its tick.
    const count = 1 + Math.floor(window * (1 - 2 * em / width) / step);
    pool(this.axis, Math.max(1, count), () => add(this.axis, "span")).forEach((element, index) => {
      const text = agoText(index * step);
      setText(element, final ? text.replace("ago", "earlier") : text);
      setStyle(element, `right:${(100 * index * step / window).toFixed(2)}%`);
    });
  }

  close() {
    clearInterval(this.#timer);
    this.resizes.disconnect();
  }
}
