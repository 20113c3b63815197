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
const QUEUE_STRIP = 4;        // em; the height of a queue's lane above a heat map
const HEAT_MAP_HEIGHT = 28;   // em, which the rows share within the next two limits
const MIN_HEAT_ROW = 2;       // px
const MAX_HEAT_ROW = 2;       // em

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

// Return the steps that are in view, with their edges in pixels.
function placed(steps, view) {
  return steps
    .map(([start, end, value]) => ({ left: view.x(start), right: view.x(end), value }))
    .filter(({ left, right }) => right > left);
}

// Return the heat map's levels for a page with this text color. On a dark page, a higher load is brighter, and the
// darkest shade is lightened so that it differs from no load.
function themed(levels, textColor) {
  const [, green] = textColor.match(/[\d.]+/g);
  if (green < 128) return levels;
  return levels.map((level, index) => ({ ...level, shade: `color-mix(in srgb,${levels.at(-1 - index).shade} 78%,#ffd27f)` }));
}

function drawPeriods(layer, periods, view) {
  const spans = placed(periods, view);
  pool(layer, spans.length, () => add(layer, "div")).forEach((element, index) => {
    const { left, right } = spans[index];
    setStyle(element, `left:${left}px;width:${right - left}px`);
  });
}

// What both forms show of a queue or a worker: its name, its latest number, and what the API couldn't see.
class LoadLane {
  constructor(parent) {
    this.element = add(parent, "div", { class: "lk-load-lane", role: "row" });
    this.name = add(this.element, "div", { class: "lk-load-name", role: "rowheader" });
    this.scale = add(this.element, "div", { class: "lk-load-scale", "aria-hidden": "true" });
    this.plot = add(this.element, "div", { class: "lk-load-plot", "aria-hidden": "true" });
    this.gaps = add(this.plot, "div", { class: "lk-load-gaps" });
    this.brief = add(this.plot, "div", { class: "lk-load-brief" });
    this.automatic = add(this.plot, "div", { class: "lk-load-remark" });
    this.absences = add(this.plot, "div", { class: "lk-load-absences" });
    this.current = add(this.element, "div", { class: "lk-load-current", role: "cell" });
  }

  // `view` has the plot's size, the font size, `x(time)`, the scales, and the period for which a sample is `overdue`.
  draw(lane, view) {
    const isGone = lane.gone !== null;
    setText(this.name, lane.name);
    setAttribute(this.element, "data-kind", lane.kind);
    setAttribute(this.name, "title", lane.name);
    const isUnknown = lane.current === null || view.overdue;
    setText(this.current, isGone ? "–" : isUnknown ? "?" : lane.current.toLocaleString("en-US"));
    this.element.classList.toggle("gone", isGone);
    drawPeriods(this.gaps, view.overdue && !isGone ? [...lane.gaps, view.overdue] : lane.gaps, view);
    drawPeriods(this.brief, lane.brief, view);
    // The API doesn't say whether a worker stopped or crashed, so both get the same neutral mark.
    drawPeriods(this.absences, isGone ? [...lane.absences, [lane.gone, Infinity]] : lane.absences, view);
    this.#drawAutomaticRemark(lane, view);
  }

  #drawAutomaticRemark(lane, view) {
    const end = lane.gone === null ? view.width : view.x(lane.gone);
    // The remark goes where the worker last received such a message, and never on top of a load.
    const at = lane.automatic === null ? 0 : view.x(lane.automatic);
    const loaded = at ? placed(lane.steps, view).filter((step) => step.value) : [];
    const from = Math.max(0, ...loaded.filter((step) => step.left < at).map((step) => step.right));
    const until = Math.min(end, ...loaded.filter((step) => step.left >= at).map((step) => step.left));
    const [text, width] = AUTOMATIC_REMARKS.find(([, needed]) => at && until - from >= needed * view.em) ?? ["", 0];
    setText(this.automatic, view.isThin ? "" : text);
    setStyle(this.automatic, `left:${Math.min(Math.max(at, from), until - width * view.em)}px`);
  }
}

// A worker's row in the heat map.
class HeatLane extends LoadLane {
  constructor(parent) {
    super(parent);
    this.element.classList.add("heat");
  }

  draw(lane, view, row) {
    super.draw(lane, view);
    this.element.classList.toggle("unlabeled", row % view.rowsPerLabel > 0);
    const stops = placed(lane.steps, view).map(({ left, right, value }) => {
      const shade = value ? view.levels.find((level) => value <= level.limit).shade : "var(--lk-no-load)";
      return `transparent 0 ${left}px,${shade} 0 ${right}px,`;
    });
    // The offset lines up the hatching of neighboring rows.
    const offset = `--lk-offset:${-Math.round(row * view.height)}px`;
    setStyle(this.plot, `${offset};background-image:linear-gradient(90deg,${stops.join("")}transparent 0 100%)`);
  }
}

class AreaLane extends LoadLane {
  constructor(parent) {
    super(parent);
    this.top = add(this.scale, "span");
    this.zero = add(this.scale, "span", {}, "0");
    const svg = addShape(this.plot, "svg", {});
    this.baseline = addShape(svg, "path", { class: "lk-load-baseline" });
    this.ready = addShape(svg, "path", {});
    this.unacked = addShape(svg, "path", { class: "unacked" });
    this.labels = add(this.plot, "div", { class: "lk-load-labels" });
    this.plot.append(this.automatic);
  }

  draw(lane, view) {
    super.draw(lane, view);
    setText(this.top, view.top.toLocaleString("en-US"));
    this.zero.hidden = view.height < 2.6 * view.em;
    const y = (value) => view.height * (1 - LANE_FILL * value / view.top) - 1;
    const raised = (steps) => placed(steps, view).map((step) => ({ ...step, y: y(step.value) }));
    const certain = raised(lane.certain);
    setAttribute(this.baseline, "d", certain.map(({ left, right }) => `M${left} ${y(0)}H${right}`).join(""));
    setAttribute(this.ready, "class", lane.kind === "queue" ? "ready" : "own");
    setAttribute(this.ready, "d", lane.has_ready ? areaPath(raised(lane.steps), y(0)) : "");
    setAttribute(this.unacked, "d", areaPath(raised(lane.unacked), y(0)));
    this.#drawLabels(lane, view.levels.length ? [] : certain, view);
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
}

export class LoadsChart {
  #frame = null;
  #arrived = 0;
  #queues = [];
  #workers = [];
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
    this.levelKeys = add(legend, "div", { class: "lk-load-levels" });
    this.unackedKey = add(legend, "span", { class: "unacked" }, "unacked");
    this.ownKey = add(legend, "span", { class: "own" }, "own queue");
    add(legend, "span", { class: "ready" }, "ready");
    this.briefKey = add(legend, "span", { class: "brief", title: "Tasks came and went between two reports" }, "brief tasks");
    add(legend, "span", { class: "no-data" }, "no data");
    this.absentKey = add(legend, "span", { class: "absent" }, "disconnected");
    this.automaticKey = add(legend, "div");
    this.note = add(legend, "div", { class: "lk-load-note" });
    this.resizes = new ResizeObserver(() => this.draw());
    this.resizes.observe(this.root);
  }

  show(frame) {
    if (!frame.queues) return;
    this.#frame = frame;
    this.#arrived = performance.now();
    this.#arrangeLanes(frame);
    this.#showLegend(frame);
    setStyle(this.body, frame.height ? `height:${frame.height}px` : "");
    this.root.classList.toggle("sized", Boolean(frame.height));
    setText(this.title, frame.title);
    setText(this.note, frame.note);
    clearInterval(this.#timer);
    if (!frame.final) this.#timer = setInterval(() => this.draw(), this.#reducedMotion.matches ? 1000 : SCROLL_INTERVAL);
    this.draw();
  }

  #arrangeLanes({ queues, workers, levels, height }) {
    const WorkerLane = levels.length ? HeatLane : AreaLane;
    const canReuse = this.#queues.length === queues.length && this.#workers[0] instanceof WorkerLane;
    while (this.#workers.length > (canReuse ? workers.length : 0)) this.#workers.pop().element.remove();
    while (this.#queues.length > queues.length) this.#queues.pop().element.remove();
    while (this.#queues.length < queues.length) this.#queues.push(new AreaLane(this.table));
    while (this.#workers.length < workers.length) this.#workers.push(new WorkerLane(this.table));
    let queueSize = height ? "1fr" : `var(--lk-lane,${clamp(20 / (queues.length + workers.length), 2.4, 5)}em)`;
    let workerSize = queueSize;
    if (levels.length) {
      queueSize = height ? `${Math.max(1, workers.length / 4)}fr` : `var(--lk-lane,${QUEUE_STRIP}em)`;
      workerSize = height ? "1fr" : `clamp(${MIN_HEAT_ROW}px,${HEAT_MAP_HEIGHT / Math.max(1, workers.length)}em,var(--lk-lane,${MAX_HEAT_ROW}em))`;
    }
    const sizes = [...queues.map(() => queueSize), ...workers.map(() => workerSize)];
    setStyle(this.table, `grid-template-rows:${sizes.map((size) => `minmax(0,${size})`).join(" ")} auto`);
  }

  #showLegend({ queues, workers, levels }) {
    const isHeatMap = levels.length > 0;
    this.root.classList.toggle("heat-map", isHeatMap);
    this.unackedKey.hidden = isHeatMap;
    this.ownKey.hidden = isHeatMap || !workers.some((lane) => lane.has_ready);
    this.briefKey.hidden = ![...queues, ...workers].some((lane) => lane.brief.length);
    this.absentKey.hidden = workers.every((lane) => lane.gone === null && !lane.absences.length);
    // Thin rows have no room for this remark, and would look idle without it.
    const automatic = isHeatMap ? workers.filter((lane) => lane.automatic !== null).length : 0;
    setText(this.automaticKey, `auto-ack hides the load of ${automatic} ${automatic === 1 ? "worker" : "workers"}`);
    this.automaticKey.hidden = !automatic;
  }

  draw() {
    const frame = this.#frame;
    const first = this.#queues[0] ?? this.#workers[0];
    if (!first || document.hidden) return;
    const { clientWidth: width, clientHeight: height } = first.plot;
    if (!width) return;
    const rowHeight = this.#workers[0]?.plot.getBoundingClientRect().height || height || 1;
    const latest = frame.latest ?? 0;
    const age = frame.age + (performance.now() - this.#arrived) / 1000;
    // The right edge trails the samples by one interval, so that the curves reach it.
    const now = frame.final ? latest : latest + age - frame.interval;
    const { fontSize, color } = getComputedStyle(this.table);
    const view = {
      width,
      height,
      em: parseFloat(fontSize),
      top: frame.top,
      levels: themed(frame.levels, color),
      overdue: !frame.final && age > frame.overdue ? [latest, now] : null,
      x: (time) => Math.round(10 * clamp(width * (1 - (now - time) / frame.window), 0, width)) / 10,
    };
    const isThin = frame.levels.length > 0 && rowHeight < LINE * view.em;
    const rowsPerLabel = isThin ? Math.ceil(1.4 * view.em / rowHeight) : 1;
    const workerView = frame.levels.length ? { ...view, height: rowHeight, isThin, rowsPerLabel } : view;
    this.root.classList.toggle("thin", isThin);
    frame.queues.forEach((lane, row) => this.#queues[row].draw(lane, view));
    frame.workers.forEach((lane, row) => this.#workers[row].draw(lane, workerView, row));
    this.#drawAxis(frame, view);
    this.#drawColorScale(view);
  }

  #drawColorScale({ levels }) {
    const keys = levels.length ? [{ label: "0", shade: "var(--lk-no-load)" }, ...levels] : [];
    pool(this.levelKeys, keys.length, () => add(this.levelKeys, "span")).forEach((element, index) => {
      setText(element, keys[index].label);
      setStyle(element, `--lk-fill:${keys[index].shade}`);
    });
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
