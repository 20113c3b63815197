// Turn a scene into rectangles: `parts` (frames and labels), `tasks`, and the `wires` that tasks travel along.
import { clamp } from "./dom.js";
import { ROOMY_CARD, ROOMY_TUBE, curve, floorPlan } from "./floor_plan.js";
import { outlineKey } from "./outline_motion.js";
import { fitsInRow, lineUp, rowWidth, sliverScale, stack, stackLatest } from "./packing.js";
import { fitsText, holdsLabel, slotGrid } from "./slot_grid.js";
import { MAX_TASK_WIDTH, TaskScale, badgeWidth, costsDiffer, equalWidth, labelWidth, longestLabel } from "./task_widths.js";

const SLOT_WIDTH = 22;
const TASK_GAP = 3;  // px between tasks of equal cost
const SLOT_MARGIN = 18;  // px between the slot on a roomy card and the finished tasks
const BUFFER_LABEL_WIDTH = 44;
export const POOL_GAP = 9;  // px between a pool and its buffer
const POOL_SHARE = 0.62;  // of the room for tasks on a card, at most
const OUTLINE_SHARE = 0.55;  // of a queue that outlines may take up when the ready tasks need the room too
const SLIM_OUTLINE = 16;     // px for one digit, where room is short
const ROOMY_KEY = 220;       // px from which the whole key fits on two lines
const TROUBLE = ["crashed", "killed", "connection lost", "disconnected", "reconnecting"];
const HALTED = ["paused", "frozen", "stopped", "stopping", "restarting", "starting", "removed"];

function badgeOf(look, deliveries) {
  if (look.includes("twice")) return "2×";
  if (!look.includes("again") || look.includes("copy")) return "";
  return deliveries > 2 ? `↻${deliveries}` : "↻";
}

// A token's `span` is the room that its label and its badge need side by side, or 0 if it has no badge.
export function toToken([task, label, cost, look, deliveries, row, group]) {
  const badge = badgeOf(look, deliveries);
  const span = badge ? labelWidth(label) + badgeWidth(badge) : 0;
  return { task, label, cost, look, deliveries, row, group, badge, span };
}

// Center a task in a slot. Its badge is left out if it would stick out of the slot by more than `margin` px.
function centeredIn(slot, token, w, margin = 0) {
  const fits = token.span <= slot.w + margin;
  const span = fits ? clamp(token.span, w, slot.w) : w;
  return { ...token, badge: fits ? token.badge : "", x: slot.x + (slot.w - span) / 2, w };
}

// Return the scale for a picture of this `width`, or null if all of its tasks have the same cost.
function scaleOf(scene, width) {
  if (!costsDiffer(scene)) return null;
  // At the preferred size, the queue has room for four long tasks and four that are a third as long.
  const preferred = 3 * clamp(Math.floor(width / 56), 12, 20);
  return TaskScale.of(scene, labelWidth(longestLabel([scene])), preferred, clamp(width / 11, MAX_TASK_WIDTH, 96));
}

export function stateOf(worker) {
  return TROUBLE.includes(worker.status) ? "trouble" : HALTED.includes(worker.status) ? "halted" : "";
}

// A pool that is running normally says how many of its slots are in use.
function statusText({ status, pool }) {
  return pool && status === "working" ? `${pool.busy} of ${pool.size} busy` : status;
}

function wireLook(worker) {
  if (stateOf(worker) === "trouble" || ["stopped", "standby", "starting", "removed"].includes(worker.status)) return "unused";
  return worker.polls ? "polling" : "";
}

export function queueCounts({ count, unacked }) {
  return unacked ? `${count} ready, ${unacked} unacked` : `${count} ready`;
}

export function centerOf({ x, y, w, h }) {
  return { x: x + w / 2, y: y + h / 2 };
}

export function inset({ x, y, w, h }, dx, dy) {
  return { x: x + dx, y: y + dy, w: w - 2 * dx, h: h - 2 * dy };
}

// At rest the workers' buffers are empty, so their room goes to the finished tasks if those need it for their numbers
// or their widths.
export function layOut(scene, width, height = null) {
  const scale = scaleOf(scene, width);
  const layout = new Layout(scene, width, floorPlan(scene, width, false, height), scale);
  const atRest = scene.final && scene.workers.every((worker) => !worker.current && !worker.pool?.busy && !worker.waiting);
  const cramped = scale || layout.squeezes.tray < 1;
  return atRest && cramped ? new Layout(scene, width, floorPlan(scene, width, true, height), scale) : layout;
}

export class Layout {
  parts = new Map();  // by key: { look, x, y, w, h, texts }; `countText(lag)` replaces the last text in each frame
  tasks = new Map();  // by key: a token with its rectangle, its `zone`, and its `queue` or `worker`
  outlines = new Map();  // the same for the unacknowledged messages that the queues keep
  wires = [];         // { points, look }
  inlets = [];        // by queue: the way from the producer
  routes = new Map(); // by worker's name: { wires (by queue), card, slot, buffer, queue, button, roomy }
  squeezes = { queue: 1, buffer: 1, tray: 1, bin: 1 };  // by zone, if all tasks have the same cost

  // The `scale` is null if all tasks have the same cost.
  constructor(scene, width, plan, scale) {
    this.scene = scene;
    this.width = width;
    this.plan = plan;
    this.scale = scale;
    this.scales = { queue: scale, buffer: scale, tray: scale, bin: scale };
    this.addAll();
    // If one worker's tasks had to shrink, so do those of the workers before it. Otherwise, they couldn't be compared.
    if (Object.keys(this.scales).some((zone) => this.scales[zone] !== scale || this.squeezes[zone] < 1)) {
      for (const added of [this.parts, this.tasks, this.outlines]) added.clear();
      this.wires = [];
      this.inlets = [];
      this.addAll();
    }
  }

  addAll() {
    const { scene } = this;
    this.addProducer();
    scene.queues.forEach((queue, index) => this.addQueue(queue, index));
    scene.bins.forEach((bin, index) => this.addBin(bin, this.plan.bins[index]));
    scene.workers.forEach((worker, index) => this.addWorker(worker, this.plan.desks[index]));
    // Last, so that a finished copy of a task never takes the key of the message that is still on its way.
    scene.workers.forEach((worker, index) => this.addTray(worker, this.plan.desks[index].tray));
    if (this.plan.hint && scene.published) this.addHint();
    if (this.plan.key) this.addKey();
    if (!scene.workers.length && this.plan.workerArea) {
      const { x, y, w, h } = this.plan.workerArea;
      const card = { x, y: y + h / 2 - 28, w: w * 0.57, h: 56 };
      this.part("nobody", "lk-nobody", card, "No workers");
      this.wires.push({ points: this.plan.wire(this.plan.queues[0], centerOf(card)), look: "unused" });
    }
  }

  equalWidth(token, squeeze) {
    return equalWidth(token, squeeze);
  }

  equalScale(squeeze) {
    return { widthOf: (token) => this.equalWidth(token, squeeze), gap: TASK_GAP };
  }

  // Return the scale for the first of these `squeezes` at which a zone's equal tasks fit, or else for the last one.
  squeezeUntil(fits, zone, squeezes) {
    const remaining = squeezes.filter((squeeze) => squeeze <= this.squeezes[zone]);
    this.squeezes[zone] = remaining.find((squeeze) => fits(this.equalScale(squeeze))) ?? remaining.at(-1);
    return this.equalScale(this.squeezes[zone]);
  }

  toTokens(tokens) {
    return tokens.map(toToken);
  }

  // Return the scale for a line of tasks in a `zone`. Where room is short, the tasks shrink.
  lineScale(zone, tokens, count, room) {
    const fits = (scale) => fitsInRow(tokens, room, scale);
    if (this.scale) {
      this.scales[zone] = this.scales[zone].forLine((scale) => count === tokens.length && fits(scale));
      return this.scales[zone];
    }
    return this.squeezeUntil(fits, zone, [1, 0.75, 0.5, this.scene.final ? 0 : 0.3]);
  }

  // Return the boxes of a pile in a `zone`, where the largest pile has `most` tasks.
  pile(zone, tokens, room, most = tokens.length) {
    const fits = (scale) => stack(tokens, room, scale).length === tokens.length;
    if (this.scale) {
      this.scales[zone] = this.scales[zone].forPile(fits);
      return stackLatest(tokens, room, this.scales[zone]);
    }
    const scale = this.squeezeUntil(fits, zone, [1, 0.6, 0.3, 0]);
    return stackLatest(tokens, room, fits(scale) ? scale : sliverScale(most, room));
  }

  part(key, look, rectangle, ...texts) {
    this.parts.set(key, { look, ...rectangle, texts });
  }

  addTasks(boxes, place) {
    for (const box of boxes) {
      let key = box.look.includes("copy") ? `${box.task} ${place.worker}` : String(box.task);
      while (this.tasks.has(key)) key += "+";
      this.tasks.set(key, { ...box, ...place });
    }
  }

  addLine(key, waiting, count, room, place) {
    const tokens = this.toTokens(waiting);
    const line = lineUp(tokens, count, room, this.lineScale(place.zone, tokens, count, room));
    this.addTasks(line.boxes, place);
    if (line.hidden) this.part(`more ${key}`, "lk-more overflow", { ...room, w: Math.max(line.left - room.x, 26) }, `+${line.hidden}`);
    return line;
  }

  addProducer() {
    const { producer, narrow } = this.plan;
    const { scene } = this;
    const x = centerOf(producer).x;
    this.part("producer", "lk-producer", producer, "P");
    this.part("producer name", "lk-label centered", { x: x - 40, y: producer.y - 19, w: 80, h: 18 }, "Producer");
    if (!narrow) {
      const below = { x: 0, y: producer.y + producer.h + 1, w: 2 * x + 4, h: 18 };
      this.part("published", "lk-count", below, `${scene.published} published`);
    }
  }

  addHint() {
    const widths = this.scale ? "\nWider tasks take longer." : "";
    this.part("hint", "lk-hint", this.plan.hint, `Click a task to see its history.${widths}`);
  }

  // Say what the outlines are, or why there are none. In a result without outlines, explain the badges instead.
  addKey() {
    const { queues, workers } = this.scene;
    const single = queues.length === 1;
    const place = { ...this.plan.key, y: this.plan.key.y + (this.parts.has("queue note") ? 16 : 0) };
    if (queues.some((queue) => queue.unacked)) {
      this.part("key", "lk-key outlined", place, single ? "RabbitMQ's copy, kept until the ack" : "RabbitMQ's copy");
    } else if (single && workers.length && workers.every((worker) => worker.setting.startsWith("auto-ack"))) {
      const detail = place.w < ROOMY_KEY ? "after delivery" : "of a message that it has delivered";
      const dashed = [...this.tasks.values()].some((task) => task.look.includes("forgotten"));
      this.part("key", dashed ? "lk-key forgotten" : "lk-key", place, `Auto-ack: RabbitMQ keeps no copy ${detail}`);
    } else if (single && this.scene.final && [...this.tasks.values()].some((task) => task.badge.startsWith("↻"))) {
      this.part("key", "lk-key again", place, "redelivered");
    }
  }

  // Line up a queue's unacknowledged messages at its head, and return the room that is left for the ready ones.
  addOutlines(queue, index, room) {
    if (!queue.unacked) return room;
    const ready = this.toTokens(queue.tokens);
    const outlines = this.toTokens(queue.outlines);
    const shared = this.scale && this.lineScale("queue", [...outlines, ...ready], queue.unacked + queue.count, room);
    const w = Math.max(room.w * OUTLINE_SHARE, room.w - rowWidth(ready, shared ?? this.equalScale(0.5)));
    const head = { ...room, x: room.x + room.w - w, w };
    const countWidth = Math.min(w, 12 + 8 * String(queue.unacked).length);
    const line = lineUp(outlines, queue.unacked, head, shared ?? this.equalOutlineScale(outlines, head), countWidth + 3);
    for (const box of line.boxes) this.outlines.set(outlineKey(box.task), { ...box, zone: "queue", queue: index });
    let { left } = line;
    if (line.hidden) {
      this.part(`more outlines ${index}`, "lk-outline counted", { ...room, x: left - countWidth, w: countWidth }, `+${line.hidden}`);
      left -= countWidth + 3;
    }
    return { ...room, w: Math.max(0, left - room.x) };
  }

  equalOutlineScale(outlines, room) {
    const plain = this.equalScale(0);
    if (fitsInRow(outlines, room, plain)) return plain;
    return { ...plain, widthOf: (token) => Math.min(plain.widthOf(token), token.label.length > 1 ? Infinity : SLIM_OUTLINE) };
  }

  // Add a queue's frame and the wire from the producer, and return the queue's state.
  addTube(queue, index) {
    const tube = this.plan.queues[index];
    const { producer } = this.plan;
    const state = this.scene.down ? "down" : queue.gone ? "gone" : "";
    const inlet = curve({ x: producer.x + producer.w, y: centerOf(producer).y }, { x: (tube.inlet ?? tube.x) - 2, y: centerOf(tube).y });
    this.inlets.push(inlet);
    this.wires.push({ points: inlet, look: state && "unused" });
    this.part(`queue ${index}`, `lk-queue ${state}`, tube, queue.gone ? "This queue is gone" : "");
    return state;
  }

  addQueue(queue, index) {
    const tube = this.plan.queues[index];
    const { narrow, workerArea } = this.plan;
    const state = this.addTube(queue, index);
    const label = { x: tube.x, y: tube.y - 19, w: narrow && !workerArea ? this.width - tube.x : tube.w, h: 18 };
    const down = this.scene.queues.length > 1 ? "down" : "RabbitMQ is down";
    const status = this.scene.down ? down : queue.gone ? "" : queueCounts(queue);
    // Next to workers there is only room for the name.
    let note = workerArea ? (queue.name && "queue") : narrow || tube.w < ROOMY_TUBE ? queue.note.replace(" messages", "") : queue.note;
    if (queue.unacked && !state) {
      const spare = tube.w - 8 * queue.name.length - 7 * status.length - 20;
      note = [narrow && "outline: RabbitMQ's copy", note].find((text) => text && 6.6 * text.length <= spare) ?? "";
      label.countText = ({ refilled }) => {
        const count = refilled.filter((outline) => outline.queue === index).length;
        return queueCounts({ count: queue.count + count, unacked: queue.unacked - count });
      };
    }
    this.part(`queue name ${index}`, `lk-label ${state}`, label, queue.name || "Queue", note, status);
    if (workerArea && queue.note && !narrow && this.scene.queues.length === 1) {
      this.part("queue note", "lk-count", { ...tube, y: tube.y + tube.h + 2, h: 18 }, queue.note);
    }
    const room = this.addOutlines(queue, index, inset(tube, 5, tube.h > 26 ? 4 : 2));
    this.addLine(`queue ${index}`, queue.tokens, queue.count, room, { zone: "queue", queue: index });
  }

  addBin(bin, frame) {
    const key = `bin ${bin.title} ${bin.beside}`;
    const isQueue = bin.kind.includes("queue");
    let room;
    if (frame.inline) {
      this.part(key, `lk-bin inline ${bin.kind}`, frame, `${bin.count} lost`);
      room = inset({ ...frame, x: frame.x + 44, w: frame.w - 44 }, 5, 5);
    } else {
      const tube = { ...frame, y: frame.y + 18, h: frame.h - 18 };
      this.part(key, isQueue ? "lk-queue dead" : `lk-bin ${bin.kind}`, tube);
      this.part(`${key} name`, `lk-label ${bin.kind}`, { ...frame, h: 18 }, bin.title, isQueue ? "dead-letter queue" : "", String(bin.count));
      room = inset(tube, 5, 4);
    }
    this.addTasks(this.pile("bin", this.toTokens(bin.tokens), room), { zone: "bin", queue: bin.beside });
  }

  addWorker(worker, { card, tray }) {
    const { name } = worker;
    const roomy = card.h >= ROOMY_CARD && tray !== null;
    const state = stateOf(worker);
    const nameWidth = tray ? 74 : card.w - (worker.pool ? card.w * 0.5 : clamp(card.w * 0.4, 20, 44)) - 6;
    const lane = roomy
      ? { x: card.x + 6, y: card.y + 23, w: card.w - 12, h: card.h - 28 }
      : inset({ ...card, x: card.x + nameWidth, w: card.w - nameWidth }, 3, Math.max(1, (card.h - 26) / 2));
    const roomySlot = Math.max(MAX_TASK_WIDTH, this.scale?.longest ?? 0) + 6;
    const grid = worker.pool && this.gridOf(worker.pool, roomy ? lane : { ...lane, y: card.y + 2, h: card.h - 4 }, tray ? POOL_SHARE : 1, roomySlot);
    const slotWidth = grid ? grid.frame.w : Math.min(lane.w, roomySlot);
    const slot = grid ? grid.frame : { ...lane, x: lane.x + lane.w - slotWidth, w: slotWidth };
    const buffer = inset({ ...lane, w: lane.w - slotWidth - (grid ? POOL_GAP : 5) }, 0, lane.h > 26 ? (lane.h - 26) / 2 : 1);

    this.part(`worker ${name}`, `lk-worker ${state}`, card);
    if (roomy) {
      const header = { x: card.x + 8, y: card.y + 3, w: card.w - 16, h: 18 };
      const recovering = worker.status === "reconnecting" ? " recovering" : "";
      const unlimited = worker.setting === "no prefetch limit" ? " unlimited" : "";
      this.part(`name ${name}`, `lk-label ${state} header${recovering}${unlimited}`, header, name, worker.setting, statusText(worker));
    } else {
      const short = nameWidth < 60 && !tray ? name.split(/[- ]/).at(-1) : name;
      const count = tray || nameWidth < 60 ? "" : `✓${worker.finished - worker.skipped}`;
      this.part(`name ${name}`, `lk-label ${state}`, { x: card.x + 5, y: centerOf(card).y - 9, w: nameWidth - 5, h: 18 }, short, "", count);
      if (state && tray && !worker.waiting) this.part(`status ${name}`, `lk-more ${state}`, buffer, worker.status);
    }
    if (grid) this.addPool(worker, grid, Boolean(tray));
    else this.addSlot(worker, slot, buffer, roomy ? SLOT_MARGIN : 0);
    if (tray) this.addBuffer(worker, buffer, state, roomy);

    const wires = this.addWires(worker, card, centerOf(roomy ? lane : card));
    const button = roomy ? { x: card.x + card.w - 48, y: card.y + 2, w: 44, h: 20 } : null;
    this.routes.set(name, { wires, card, slot, buffer, queue: worker.queue, button, roomy });
  }

  // The place where a worker processes a task, which is level with its buffer.
  addSlot(worker, slot, buffer, margin = 0) {
    this.part(`slot ${worker.name}`, "lk-slot working", slot);
    if (!worker.current) return;
    const [token] = this.toTokens([worker.current]);
    const w = this.scale ? this.scale.within(slot.w - 2).widthOf(token) : Math.min(this.equalWidth(token, 1), slot.w - 2);
    const box = { ...centeredIn(slot, token, w, margin), y: buffer.y, h: buffer.h };
    this.addTasks([box], { zone: "work", worker: worker.name, progress: worker.progress, pace: worker.pace });
  }

  // The slots of a pool take up to this `share` of the room's width.
  gridOf(pool, room, share, maxWidth) {
    const w = Math.floor(room.w * share);
    return slotGrid(pool.slots.length, { ...room, x: room.x + room.w - w, w }, maxWidth);
  }

  // A running task fills its slot, unless costs differ. Slots that are too many to draw become one bar, which shows how many are busy.
  addPool({ name, pool }, { frame, cells }, hasBuffer) {
    if (hasBuffer) this.part(`divider ${name}`, "lk-divider", { ...frame, x: frame.x - (POOL_GAP + 1) / 2, w: 1 });
    if (!cells.length) {
      const image = `linear-gradient(to right,var(--lk-busy) ${Math.round((100 * pool.busy) / pool.size)}%,transparent 0)`;
      const text = `${pool.busy}/${pool.size}`;
      this.part(`pool ${name}`, "lk-slot working gauge", { ...frame, image }, fitsText(text, frame) ? text : String(pool.busy));
    }
    cells.forEach((cell, index) => {
      const { current, progress, pace } = pool.slots[index];
      this.part(`pool ${name} ${index}`, `lk-slot working pooled ${current ? "busy" : "free"}`, cell);
      if (!current) return;
      const [token] = this.toTokens([current]);
      const fits = holdsLabel(cell) && fitsText(token.label, cell);
      const scale = fits ? this.scale : this.scale?.withSlivers();
      const w = scale ? scale.within(cell.w).widthOf(token) : cell.w;
      const box = { ...cell, ...centeredIn(cell, token, w), look: fits ? token.look : `${token.look} sliver` };
      this.addTasks([box], { zone: "work", worker: name, progress, pace });
    });
  }

  // Connect a worker to each of its queues, and return the wires by queue.
  addWires(worker, card, entry) {
    const wires = new Map(worker.queues.map((row) => [row, this.plan.wire(this.plan.queues[row], entry)]));
    if (card.x === this.plan.workerArea.x) {
      for (const points of wires.values()) this.wires.push({ points, look: wireLook(worker) });
    }
    return wires;
  }

  // The tasks that wait at a worker, and an empty box for each further one that its prefetch count allows.
  addBuffer(worker, room, state, roomy) {
    const { name } = worker;
    const line = this.addLine(name, worker.buffer, worker.waiting, room, { zone: "buffer", worker: name });
    if (line.hidden || state === "trouble") return;
    const free = worker.pool ? worker.pool.room : worker.prefetch - 1 - worker.waiting;
    const fitting = Math.floor((line.left - room.x + 3) / (SLOT_WIDTH + 3));
    const unused = line.left - room.x - Math.max(0, free) * (SLOT_WIDTH + 3);
    if (roomy && worker.prefetch !== 1 && unused > BUFFER_LABEL_WIDTH) {
      this.part(`buffer ${name}`, "lk-buffer", { ...room, w: BUFFER_LABEL_WIDTH }, "buffer");
    }
    for (let index = 0; index < Math.min(free, fitting); index++) {
      const x = line.left - SLOT_WIDTH - index * (SLOT_WIDTH + 3);
      this.part(`slot ${name} ${index}`, "lk-slot", { ...room, x, w: SLOT_WIDTH });
    }
  }

  addTray(worker, tray) {
    if (!tray) return;
    // A task counts once it has reached the tray.
    const done = (arriving) => worker.finished - worker.skipped - arriving.filter((task) => task.worker === worker.name).length;
    let room;
    if (tray.h >= ROOMY_CARD) {
      const skipped = worker.skipped ? `, ${worker.skipped} skipped` : "";
      const countText = ({ arriving }) => `${done(arriving)} ${worker.word}${skipped}`;
      this.part(`tray ${worker.name}`, "lk-label finished", { ...tray, y: tray.y + 3, h: 18, countText }, "");
      room = { ...tray, y: tray.y + 22, h: tray.h - 22 };
    } else {
      const label = { x: tray.x - 6, y: centerOf(tray).y - 9, w: 46, h: 18 };
      const countText = ({ arriving }) => `${worker.word === "handed over" ? "→" : "✓"}${done(arriving)}`;
      this.part(`tray ${worker.name}`, "lk-label finished", { ...label, countText }, "");
      room = inset({ ...tray, x: tray.x + 36, w: tray.w - 36 }, 0, tray.h > 43 ? 0 : Math.max(1, (tray.h - 22) / 2));
    }
    const most = Math.max(...this.scene.workers.map((other) => other.tray.length));
    this.addTasks(this.pile("tray", this.toTokens(worker.tray), room, most), { zone: "tray", worker: worker.name });
  }
}
