// Draw a frame: keep one element for each part, task and ack, and change only what differs from the frame before.
import { add, clamp, setAttribute, setStyle, setText } from "./dom.js";

const SVG = "http://www.w3.org/2000/svg";
const MAX_PROGRESS = 0.97;  // only a new scene can say that a task is done
const MAX_LABEL = 7;        // characters that fit on a task in the normal font
// The record doesn't tell basic_nack from basic_reject, and RabbitMQ treats them alike.
const ANSWER_WORDS = { ack: "ack", nack: "reject" };
const ANSWER_SIGNS = { ack: "✓", nack: "✕" };
const TASK_STATES = {
  ready: "ready in the queue",
  kept: "unacknowledged, so RabbitMQ keeps a copy",
  held: "waiting at the worker",
  forgotten: "waiting at the worker, already deleted from the queue",
  work: "in progress",
  unacked: "done but not acknowledged",
  done: "finished",
  skipped: "apparently skipped",
  handed: "delivered with auto-ack, outcome unknown",
  lost: "lost",
  rejected: "rejected",
  dead: "dead-lettered",
  retrying: "waiting to be retried",
};

// Keep one child of `parent` for each item.
function reconcile(parent, elements, items, create, update) {
  for (const [key, element] of elements) {
    if (!items.has(key)) {
      element.remove();
      elements.delete(key);
    }
  }
  for (const [key, item] of items) {
    if (!elements.has(key)) elements.set(key, create(parent));
    update(elements.get(key), item, key);
  }
}

export function rectangleCss({ x, y, w, h }) {
  return `left:${x}px;top:${y}px;width:${Math.max(0, w)}px;height:${h}px`;
}

function wirePath(points) {
  const end = points.at(-1);
  const line = points.map(({ x, y }) => `${x.toFixed(1)} ${y.toFixed(1)}`).join("L");
  return `M${line}M${end.x - 5} ${end.y - 4}l5 4l-5 4`;
}

function describe(task, scene) {
  const words = [`Task ${task.label}`, scene.legend?.[task.group - 1], TASK_STATES[task.look.split(" ")[0]], task.worker];
  if (task.look.startsWith("work forgotten")) words.push("already deleted from the queue");
  if (task.deliveries > 1) words.push(`delivered ${task.deliveries} times`);
  if (task.look.includes("twice")) words.push("done more than once");
  if (task.look.includes("copy")) words.push("never acknowledged");
  if (task.look.includes("transient")) words.push("transient");
  return words.filter(Boolean).join(", ");
}

// A task or an outline has its label in an element of its own, so that a long one is cut off before the badge.
function addLabeled(parent, attributes) {
  const element = add(parent, "div", attributes);
  add(element, "span");
  return element;
}

export class Stage {
  #parts = new Map();
  #tasks = new Map();
  #outlines = new Map();
  #answers = new Map();
  #layout = null;

  constructor(parent) {
    this.element = add(parent, "div", { class: "lk-stage" });
    const svg = this.element.appendChild(document.createElementNS(SVG, "svg"));
    svg.setAttribute("aria-hidden", "true");
    this.wires = ["", "unused", "polling"].map((look) => {
      const path = svg.appendChild(document.createElementNS(SVG, "path"));
      path.setAttribute("class", look);
      return path;
    });
    this.partLayer = add(this.element, "div");
    this.outlineLayer = add(this.element, "div", { "aria-hidden": "true" });
    this.taskLayer = add(this.element, "div", { role: "group", "aria-label": "Tasks. Use the arrow keys to choose one." });
    this.answerLayer = add(this.element, "div", { "aria-hidden": "true" });
  }

  // `age` is the time since the scene began, in seconds.
  draw({ layout, offsets, answers, outlines, lag }, age) {
    if (layout !== this.#layout) this.#drawScene(layout);
    this.#layout = layout;
    for (const [key, { countText }] of layout.parts) {
      if (countText) setText(this.#parts.get(key).lastChild, countText(lag));
    }
    for (const [key, task] of layout.tasks) this.#place(this.#tasks.get(key), task, offsets.get(key), age);
    reconcile(this.outlineLayer, this.#outlines, outlines, (parent) => addLabeled(parent), (element, outline, key) => {
      setText(element.firstChild, outline.label);
      setAttribute(element, "title", describe(outline, layout.scene));
      setAttribute(element, "data-badge", outline.badge);
      this.#place(element, outline, offsets.get(key), age, "lk-outline");
    });
    reconcile(
      this.answerLayer, this.#answers, new Map(answers.map((answer) => [answer.key, answer])),
      (parent) => add(parent, "span"),
      (element, { kind, roomy, x, y }) => {
        setAttribute(element, "class", `lk-answer ${kind} ${roomy ? "" : "small"}`);
        setText(element, roomy ? ANSWER_WORDS[kind] : ANSWER_SIGNS[kind]);
        setStyle(element, `transform:translate(${x.toFixed(1)}px,${y.toFixed(1)}px) translate(-50%,-50%)`);
      },
    );
  }

  #drawScene(layout) {
    this.element.classList.toggle("down", layout.scene.down);
    this.element.classList.toggle("bare", Boolean(layout.plan.bare));
    for (const path of this.wires) {
      const wires = layout.wires.filter((wire) => wire.look === path.getAttribute("class"));
      setAttribute(path, "d", wires.map((wire) => wirePath(wire.points)).join(""));
    }
    reconcile(this.partLayer, this.#parts, layout.parts, (parent) => add(parent, "div"), (element, part) => {
      setAttribute(element, "class", part.look);
      const image = part.image ? `;background-image:${part.image}` : "";
      const tile = part.tile ? `;--lk-tile:${part.tile}px` : "";
      setStyle(element, rectangleCss(part) + image + tile);
      part.texts.forEach((text, index) => setText(element.children[index] ?? add(element, "span"), text));
      while (element.children.length > part.texts.length) element.lastChild.remove();
    });
    reconcile(
      this.taskLayer, this.#tasks, layout.tasks,
      (parent) => addLabeled(parent, { role: "button", tabindex: -1 }),
      (element, task) => {
        setText(element.firstChild, task.label);
        setAttribute(element, "title", describe(task, layout.scene));
        setAttribute(element, "data-task", String(task.task));
        setAttribute(element, "data-badge", task.badge);
      },
    );
    // The tasks are a single stop for the Tab key.
    if (!this.taskLayer.querySelector('[tabindex="0"]')) this.taskLayer.firstChild?.setAttribute("tabindex", 0);
  }

  #place(element, task, offset, age, kind = "lk-task") {
    const w = task.w + (offset?.w ?? 0);
    const x = task.x + (offset?.x ?? 0) - (w - task.w) / 2;
    const h = task.h + (offset?.h ?? 0);
    const y = task.y + (offset?.y ?? 0) - (h - task.h) / 2;
    let css = `transform:translate(${x.toFixed(1)}px,${y.toFixed(1)}px);width:${Math.round(w)}px;height:${Math.round(h)}px`;
    if (offset) css += `;opacity:${offset.opacity.toFixed(2)};z-index:${offset.travels ? 2 : 1}`;
    if (task.zone === "work") css += `;background-size:${Math.round(100 * clamp(task.progress + task.pace * age, 0, MAX_PROGRESS))}% 100%, auto`;
    const look = offset?.look && !task.look.includes("sliver") ? offset.look : task.look;
    const size = task.label.length > MAX_LABEL ? " long" : "";
    setAttribute(element, "class", `${kind} ${look}${size}${task.group ? ` grouped group-${task.group}` : ""}`);
    setStyle(element, css);
  }
}
