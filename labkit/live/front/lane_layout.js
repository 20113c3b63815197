// Lay out one lane of a race. Only the tasks at the front of a line are drawn one by one. The others form a strip, with
// a stripe in the color of each task, so a lane shows what is waiting behind what even with hundreds of tasks.
import { clamp } from "./dom.js";
import { lanePlan } from "./lane_plan.js";
import { Layout, POOL_GAP, centerOf, inset, queueCounts, stateOf, toToken } from "./layout.js";
import { fitsInRow, lineUp, sized } from "./packing.js";
import { TaskScale, costsDiffer, labelWidth, longestLabel } from "./task_widths.js";

const STRIPE_WIDTH = 5;      // px for a task in a strip, at most
const MIN_TILE = 4;          // px for a finished task and the gap after it, in both directions
const COUNT_WIDTH = 32;      // px for "✓99"
const LETTER_WIDTH = 6.6;    // px
const MAX_POOL_SLOT = 36;    // px of width
const TRAY_CONTRAST = 3;     // widest to narrowest task; in a race, the amount of work matters more than the labels
const MIN_LABELED_HEIGHT = 11;
const MIN_BUFFER_WIDTH = 40; // px that a note has to leave for waiting tasks
const POOL_NEIGHBORS = 130;  // px for the name and the waiting tasks next to a pool

// Return the CSS image of a strip. `letters` has "a" for a task without a group, "b" for the first group, and so on.
function stripImage(letters, direction) {
  const share = 100 / letters.length;
  const stops = [...letters.matchAll(/(.)\1*/g)].map(({ 0: run, index }) => {
    const color = run[0] === "a" ? "var(--lk-strip)" : `var(--lk-group-${run.charCodeAt(0) - 97})`;
    return `${color} ${(index * share).toFixed(2)}% ${((index + run.length) * share).toFixed(2)}%`;
  });
  return `linear-gradient(to ${direction},${stops})`;
}

// Return what tells a queue from the others in its lane: "Bakery" for "tasks.Bakery", and "9 more" for "9 more queues".
function briefName(name) {
  return name.replace(/^tasks\.(?!\d+$)/, "").replace(/^(\d+ more) queues$/, "$1");
}

// Return how many `tasks` fill a tray, and the `most` that any has. All lanes share it, so that trays can be compared.
function trayScale(lanes) {
  const scale = { tasks: 1, most: 1 };
  for (const lane of lanes) {
    for (const worker of lane.workers) {
      scale.tasks = Math.max(scale.tasks, worker.finished, lane.total / lane.workers.length);
      scale.most = Math.max(scale.most, worker.tray.length);
    }
  }
  return scale;
}

// Return the scale for a lane's tasks, or null if all of them have the same cost.
function laneScale(lane, lanes, { bare, wide }) {
  if (!costsDiffer(lane)) return null;
  if (bare) return TaskScale.of(lane, STRIPE_WIDTH, wide ? 30 : 21, wide ? 45 : 30);
  return TaskScale.of(lane, labelWidth(longestLabel(lanes)), wide ? 51 : 36, wide ? 72 : 40);
}

// A buffer's room also holds the worker's note or status.
function hasEmptyBuffers(lane) {
  return lane.workers.every((worker) => !worker.waiting && !worker.note && !stateOf(worker) && worker.status !== "standby");
}

// Return the `rows` and the `width` of the largest tiles of which `count` fit; null if they would be too small to see.
function tileGrid(count, room) {
  let best = null;
  for (let rows = 1; (room.h + 1) / rows >= MIN_TILE; rows++) {
    const width = Math.min(2 * STRIPE_WIDTH, Math.floor((room.w + 1) / Math.ceil(count / rows)));
    const side = Math.min(width, (room.h + 1) / rows);
    if (side >= MIN_TILE && side > (best?.side ?? 0)) best = { rows, width, side };
  }
  return best;
}

export class LaneLayout extends Layout {
  constructor(race, index, width, height) {
    const lane = race.lanes[index];
    const plan = lanePlan(lane, width, height, race.final && race.lanes.every(hasEmptyBuffers));
    const trays = race.lanes.flatMap(({ workers }) => workers.map((worker) => worker.tray));
    super({ ...lane, legend: race.legend }, width, { ...plan, trays, trayScale: trayScale(race.lanes) }, laneScale(lane, race.lanes, plan));
  }

  get maxTaskWidth() {
    return Math.max(this.plan.wide ? 52 : 34, this.scale?.longest ?? 0);
  }

  equalWidth(token, squeeze) {
    const { bare, wide } = this.plan;
    const smallest = bare ? (wide ? 11 : 7) : Math.max(14, 3 + LETTER_WIDTH * token.label.length);
    const largest = bare ? this.maxTaskWidth * 0.6 : this.maxTaskWidth;
    return Math.round(smallest + (token.cost ? (largest - smallest) * squeeze : 0));
  }

  // A task without a label has its badge on top, where it takes no room.
  toTokens(tokens) {
    return tokens.map(toToken).map((token) => (this.plan.bare ? { ...token, span: 0 } : token));
  }

  addStrip(key, look, rectangle, letters, direction) {
    this.part(key, `lk-strip ${look}`, { ...rectangle, image: stripImage(letters, direction) });
  }

  // Line up the first tasks, and draw the others as a strip behind them.
  addWaiting(key, { tokens: first, count, strip }, room, place) {
    const tokens = this.toTokens(first);
    const reserve = clamp((count - tokens.length) * STRIPE_WIDTH, place.zone === "buffer" ? 22 : 14, room.w * 0.55);
    const line = lineUp(tokens, count, room, this.lineScale(place.zone, tokens, count, room), reserve);
    const unlabeled = (box) => ({ ...box, look: `${box.look} sliver` });
    this.addTasks(room.h < MIN_LABELED_HEIGHT ? line.boxes.map(unlabeled) : line.boxes, place);
    if (line.hidden) {
      const w = Math.min(line.left - room.x, line.hidden * STRIPE_WIDTH);
      const letters = strip.slice(Math.floor((line.boxes.length * strip.length) / count));
      this.addStrip(`more ${key}`, place.zone, { ...room, x: line.left - w, w }, letters, "left");
    }
    return line;
  }

  addProducer() {
    this.part("producer", "lk-producer", this.plan.producer, "P");
  }

  addQueue(queue, index) {
    const tube = this.plan.queues[index];
    const state = this.addTube(queue, index);
    const name = queue.name || "Queue";
    const count = this.plan.wide && tube.label.y < tube.y - 8 ? queueCounts(queue) : String(queue.count);
    this.part(`queue name ${index}`, `lk-label ${state}`, tube.label, this.plan.wide ? name : briefName(name), "", this.scene.down ? "down" : count);
    if (queue.note && this.scene.queues.length === 1) {
      const below = { x: 0, y: tube.y + tube.h + 1, w: tube.x + tube.w + (this.plan.wide ? tube.x : 6), h: 15 };
      this.part("queue note", "lk-count", below, queue.note);
    } else if (queue.unacked && !this.plan.wide && this.scene.queues.length === 1) {
      this.part("queue note", "lk-count", { ...tube, y: tube.y + tube.h + 1, h: 15 }, `${queue.unacked} unacked`);
    }
    const room = this.addOutlines(queue, index, inset(tube, 4, tube.h > 22 ? 4 : 2.5));
    this.addWaiting(`queue ${index}`, queue, room, { zone: "queue", queue: index });
  }

  addBin(bin, frame) {
    const text = `${bin.count} ${bin.title.toLowerCase()}`;
    const textWidth = 8 + 7 * text.length;
    this.part(`bin ${bin.title}`, `lk-bin inline ${bin.kind}`, frame, text);
    const room = inset({ ...frame, x: frame.x + textWidth, w: frame.w - textWidth }, 3, 3);
    if (room.w > 0) this.addTasks(this.pile("bin", this.toTokens(bin.tokens), room), { zone: "bin", queue: null });
  }

  // The slots leave room for the worker's name, and for some waiting tasks.
  poolShare(card, tray) {
    return tray ? clamp(1 - POOL_NEIGHBORS / card.w, 0.27, 0.5) : 0.5;
  }

  addWorker(worker, { card, tray }) {
    const { name } = worker;
    const state = stateOf(worker) || (worker.status === "standby" ? "halted" : "");
    const grid = worker.pool && this.gridOf(worker.pool, inset(card, 3, card.h > 18 ? 2 : 1), this.poolShare(card, tray), MAX_POOL_SLOT);
    const slotWidth = grid ? grid.frame.w + 1 : tray ? this.maxTaskWidth + 2 : clamp(card.w * 0.3, 12, this.maxTaskWidth);
    const nameWidth = tray ? (this.plan.wide ? 72 : 64) : card.w - slotWidth - 3;
    const row = inset(card, 2, Math.max(card.h > 18 ? 2 : 1, (card.h - 26) / 2));
    const slot = grid ? grid.frame : { ...row, x: row.x + row.w - slotWidth, w: slotWidth };
    const buffer = inset({ ...row, x: card.x + nameWidth, w: slot.x - card.x - nameWidth - (grid ? POOL_GAP : 2) }, 0, row.h > 14 ? 1 : 0);

    this.part(`worker ${name}`, `lk-worker ${state}`, card);
    const label = { x: card.x + 4, y: centerOf(card).y - 7.5, w: nameWidth - 4, h: 15 };
    if (tray) this.part(`name ${name}`, `lk-label name ${state}`, label, name);
    else this.part(`name ${name}`, `lk-label ${state}`, label, name.split(/[- ]/).at(-1), "", nameWidth < 44 ? "" : `✓${worker.finished - worker.skipped}`);
    if (grid) this.addPool(worker, grid, Boolean(tray));
    else this.addSlot(worker, slot, buffer);
    // A short task can be over before it has traveled here, so the slot itself shows that the worker is busy.
    if (worker.current) this.parts.get(`slot ${name}`).look += " busy";
    if (tray) this.addBuffer(worker, buffer, state);
    const wires = this.addWires(worker, card, centerOf(card));
    this.routes.set(name, { wires, card, slot, buffer, queue: worker.queue, button: null, roomy: false });
  }

  // The worker's note, such as "standby" or "priority 10", shares the room with the tasks that wait there.
  addBuffer(worker, room, state) {
    const note = state ? worker.status : worker.note;
    const noteWidth = note ? Math.ceil(note.length * LETTER_WIDTH) : 0;
    const showsNote = note && (!worker.waiting || room.w - noteWidth >= MIN_BUFFER_WIDTH);
    const indent = showsNote ? Math.min(noteWidth, room.w) : 0;
    if (showsNote) this.part(`note ${worker.name}`, `lk-note ${state}`, worker.waiting ? { ...room, w: indent } : room, note);
    const waiting = { tokens: worker.buffer, count: worker.waiting, strip: worker.bufferStrip };
    const rest = { ...room, x: room.x + indent, w: room.w - indent };
    const line = this.addWaiting(worker.name, waiting, rest, { zone: "buffer", worker: worker.name });
    if (line.hidden) this.part(`count ${worker.name}`, "lk-hidden-count", { ...rest, w: line.left - rest.x }, `+${line.hidden}`);
  }

  addTray(worker, tray) {
    if (!tray) return;
    const countWidth = this.plan.trayScale.tasks < 100 ? COUNT_WIDTH : COUNT_WIDTH + 8;
    const label = { x: tray.x, y: centerOf(tray).y - 7.5, w: countWidth + 6, h: 15 };
    this.part(`tray ${worker.name}`, "lk-label finished", label, `${worker.word === "handed over" ? "→" : "✓"}${worker.finished - worker.skipped}`);
    const room = inset({ ...tray, x: tray.x + countWidth, w: tray.w - countWidth }, 0, Math.max(1, (tray.h - 20) / 2));
    const scale = !this.plan.bare && worker.tray.length === worker.finished && this.finishedScale(room);
    const boxes = scale ? this.lineUpFinished(worker, room, scale) : this.addFinishedStrip(worker, room);
    this.addTasks(boxes, { zone: "tray", worker: worker.name });
  }

  // Return the scale on which the finished tasks of every lane fit in one row each, or null if they become tiles.
  finishedScale(room) {
    const trays = this.plan.trays.map((tray) => this.toTokens(tray));
    const fits = (scale) => trays.every((tokens) => fitsInRow(tokens, room, scale));
    if (this.scale) {
      this.scales.tray = this.scales.tray.forPile(fits, TRAY_CONTRAST);
      return fits(this.scales.tray) ? this.scales.tray : null;
    }
    const pitch = Math.min(this.maxTaskWidth, room.w / this.plan.trayScale.most);
    return this.plan.wide ? { widthOf: () => Math.max(1, pitch - 1), gap: 1, hasSlivers: true } : null;
  }

  // All lanes use the same scale, so a tray shows how much work was done.
  lineUpFinished(worker, room, scale) {
    let { x } = room;
    return this.toTokens(worker.tray).map((token) => {
      const box = { ...room, ...sized(token, scale), x };
      x += box.span + scale.gap;
      return box;
    });
  }

  // A tile for each finished task. They fill one column after another, so a longer block still means more tasks.
  addTiles({ name, finished, trayStrip }, room, { rows, width }) {
    const pitch = Math.floor((room.h + 1) / rows);
    for (let row = 0; row < Math.min(rows, finished); row++) {
      let letters = "";
      for (let index = row; index < finished; index += rows) letters += trayStrip[Math.floor((index * trayStrip.length) / finished)] ?? "a";
      const line = { x: room.x, y: room.y + row * pitch, w: width * letters.length, h: pitch - 1, tile: width };
      this.addStrip(`strip ${name} ${row}`, "tray tiles", line, letters, "right");
    }
  }

  // Returns the latest tasks, which travel to their stripes and merge with them.
  addFinishedStrip(worker, room) {
    const grid = tileGrid(this.plan.trayScale.tasks, room);
    const stripe = grid ? grid.width / grid.rows : room.w / this.plan.trayScale.tasks;
    if (grid) this.addTiles(worker, room, grid);
    else if (worker.trayStrip) this.addStrip(`strip ${worker.name}`, "tray", { ...room, w: stripe * worker.finished }, worker.trayStrip, "right");
    const first = worker.finished - worker.tray.length;
    return worker.tray.map(toToken).map((token, index) => {
      const w = (this.scale ?? this.equalScale(0.5)).widthOf(token);
      const x = Math.min(room.x + (first + index) * stripe, room.x + room.w - w);
      return { ...token, ...room, x, w, look: `${token.look} merged` };
    });
  }
}
