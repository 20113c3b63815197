// Decide where the producer, the queues, the workers and the bins go. The height depends only on the width, so the
// picture never pushes the page around while it runs.
import { clamp } from "./dom.js";
import { hasPools } from "./slot_grid.js";
import { costsDiffer } from "./task_widths.js";

export const NARROW_BELOW = 620;  // px; a narrow picture has the queue above the workers
export const ROOMY_CARD = 46;     // px of height from which a card has a line of its own for the worker's name
export const ROOMY_TUBE = 350;    // px from which a queue without workers has room for its whole note
const BESIDE_TUBE = 290;          // px that such a queue leaves for the producer and for its lost messages
const WIDE_HEIGHT = 216;
const NARROW_HEIGHT = 264;
const LABEL_HEIGHT = 19;
const TUBE_HEIGHT = 34;
const TUBE_LEFT = 100;
const TUBE_STRETCH = { left: 16, right: 22 };  // px that a queue takes from its wires for tasks of different widths
const MIN_STRETCHED_TUBE = 216;  // px for four short tasks and four that are three times as long
const BIN_HEIGHT = 48;
const QUEUE_BAND = 56;
const ROOMY_PITCH = 54;
const STATUS_AND_BUTTON = 100;
const MAX_CARD_SHARE = 0.7;  // of the workers' area, up to which a card grows to fit its header
const MIN_ROW_HEIGHT = 19;
const MAX_WORKER_ROWS = 8;

export function stageHeight(width) {
  return width < NARROW_BELOW ? NARROW_HEIGHT : WIDE_HEIGHT;
}

// The height at which every worker's card has room for its buttons, if the queue is above the workers.
export function stackedHeight(scene) {
  return QUEUE_BAND + 12 + ROOMY_PITCH * scene.workers.length + (hasBinsBelow(scene) ? BIN_HEIGHT + 4 : 0);
}

// Returns rectangles for everything, and `wire(queue, worker)`: the points of the way from one to the other.
// `smallCards` leaves more room for the finished tasks. With a `height`, the queue is above the workers at any width.
export function floorPlan(scene, width, smallCards, height = null) {
  const isStacked = height !== null || width < NARROW_BELOW;
  const plan = isStacked ? narrowPlan(scene, width, smallCards, height ?? NARROW_HEIGHT) : widePlan(scene, width, smallCards);
  const below = scene.bins.filter((bin) => bin.beside === null);
  plan.bins = scene.bins.map((bin) => {
    if (bin.beside !== null) {
      const tube = plan.queues[bin.beside];
      const x = tube.x + tube.w + (plan.narrow ? 8 : 20);
      return { x, y: tube.y, w: width - x, h: tube.h, inline: true };
    }
    const share = (plan.binArea.w + 8) / below.length;
    return { ...plan.binArea, x: plan.binArea.x + share * below.indexOf(bin), w: share - 8 };
  });
  return plan;
}

function hasBinsBelow(scene) {
  return scene.bins.some((bin) => bin.beside === null);
}

// Whether the queues are the whole story, as in an experiment with a restart and no workers.
function queuesOnly(scene) {
  return !scene.workers.length && (scene.queues.length > 1 || scene.bins.some((bin) => bin.beside !== null));
}

function tubes(count, x, w, top, height) {
  const pitch = Math.min(76, height / count);
  const h = clamp(pitch - LABEL_HEIGHT - 3, 16, TUBE_HEIGHT);
  const first = top + (height - pitch * count) / 2 + (pitch - h + LABEL_HEIGHT) / 2;
  return Array.from({ length: count }, (_, row) => ({ x, y: Math.round(first + row * pitch), w, h }));
}

export function middle(rectangles) {
  return (rectangles[0].y + rectangles.at(-1).y + rectangles.at(-1).h) / 2;
}

// Return roughly the px that a card needs for the worker's name, setting and status. Until the cards shrink at the end,
// that includes a Kill button, and doesn't change with the status.
function headerWidth({ name, setting, status }, smallCards) {
  return 28 + 9.5 * name.length + 6.2 * setting.length + (smallCards ? 8.6 * status.length : STATUS_AND_BUTTON);
}

// A card and a tray for each worker. Many workers get small cards in several columns, and no trays.
// A card with a pool may be taller, for several rows of slots.
function desks(scene, area, cardShare, smallCards) {
  const count = scene.workers.length;
  const rows = clamp(Math.floor(area.h / MIN_ROW_HEIGHT), 1, MAX_WORKER_ROWS);
  const columns = Math.ceil(count / rows);
  const perColumn = Math.ceil(count / columns);
  const pitch = Math.min(96, area.h / perColumn);
  // Lifted, if there is room, so that the tasks and not the cards are level with the queue
  const top = area.y + Math.max(0, (area.h - pitch * perColumn) / 2 - LABEL_HEIGHT / 2);
  const gap = pitch >= 60 ? 8 : 3;
  const headers = pitch - gap >= ROOMY_CARD ? scene.workers.map((worker) => headerWidth(worker, smallCards)) : [];
  const cardWidth = Math.round(clamp(Math.max(0, ...headers), area.w * cardShare, area.w * MAX_CARD_SHARE));
  return Array.from({ length: count }, (_, index) => {
    const y = Math.round(top + (index % perColumn) * pitch + gap / 2);
    const h = Math.round(pitch - gap);
    if (columns > 1) {
      const w = area.w / columns;
      return { card: { x: area.x + Math.floor(index / perColumn) * w, y, w: w - 4, h }, tray: null };
    }
    const cardHeight = Math.min(h, scene.workers[index].pool ? 88 : 64);
    const card = { x: area.x, y: y + Math.round((h - cardHeight) / 2), w: cardWidth, h: cardHeight };
    const trayHeight = (count === 1 ? area.y + area.h : y + h) - card.y;
    return { card, tray: { x: card.x + card.w + 12, y: card.y, w: area.w - card.w - 12, h: trayHeight } };
  });
}

export function curve(from, to) {
  return Array.from({ length: 13 }, (_, step) => {
    const u = step / 12;
    return { x: from.x + (to.x - from.x) * u, y: from.y + (to.y - from.y) * u * u * (3 - 2 * u) };
  });
}

function widePlan(scene, width, smallCards) {
  const crowded = scene.workers.length > MAX_WORKER_ROWS;
  const single = scene.queues.length === 1;
  const isStretched = single && costsDiffer(scene) && !queuesOnly(scene);
  let tubeWidth = Math.round(width * (crowded ? 0.22 : 0.27));
  if (queuesOnly(scene)) tubeWidth = Math.round(clamp(width - BESIDE_TUBE, width * 0.48, ROOMY_TUBE));
  else if (isStretched && !crowded) tubeWidth = Math.max(tubeWidth, MIN_STRETCHED_TUBE - TUBE_STRETCH.left - TUBE_STRETCH.right);
  const room = WIDE_HEIGHT - (hasBinsBelow(scene) && !single ? BIN_HEIGHT + 4 : 0);
  const stretch = isStretched ? TUBE_STRETCH : { left: 0, right: 0 };
  const queues = tubes(scene.queues.length, TUBE_LEFT - stretch.left, tubeWidth + stretch.left + stretch.right, single ? -LABEL_HEIGHT / 2 : 0, room);
  const left = TUBE_LEFT + tubeWidth + 46;
  const workerArea = { x: left, y: 0, w: width - left, h: WIDE_HEIGHT };
  return {
    producer: { x: 19, y: middle(queues) - 23, w: 46, h: 46 },
    queues,
    workerArea: queuesOnly(scene) ? null : workerArea,
    desks: desks(scene, workerArea, smallCards ? 0.34 : hasPools(scene) ? 0.7 : 0.57, smallCards),
    binArea: { x: 0, y: WIDE_HEIGHT - BIN_HEIGHT - 2, w: TUBE_LEFT + tubeWidth, h: BIN_HEIGHT },
    key: single ? { x: TUBE_LEFT, y: queues[0].y + queues[0].h + 3, w: tubeWidth + 20, h: 30 } : { x: 0, y: 0, w: TUBE_LEFT - 6, h: 42 },
    hint: single ? { x: 0, y: 2, w: left - 30, h: 34 } : null,
    wire: (tube, entry) => curve({ x: tube.x + tube.w, y: tube.y + tube.h / 2 }, { x: left - 2, y: entry.y }),
  };
}

function narrowPlan(scene, width, smallCards, height) {
  const bottom = height - (hasBinsBelow(scene) ? BIN_HEIGHT + 4 : 0);
  const band = queuesOnly(scene) ? bottom : Math.min(QUEUE_BAND * scene.queues.length, 120);
  const tubeWidth = queuesOnly(scene) ? Math.round((width - 76) * 0.45) : width - 76 - 18;
  const queues = tubes(scene.queues.length, 76, tubeWidth, 0, band);
  const workerArea = { x: 24, y: band + 12, w: width - 24, h: bottom - band - 12 };
  const turn = band + 6;
  return {
    narrow: true,
    producer: { x: 12, y: middle(queues) - 17, w: 34, h: 34 },
    queues,
    workerArea: queuesOnly(scene) ? null : workerArea,
    desks: desks(scene, workerArea, smallCards ? 0.38 : hasPools(scene) ? 0.74 : 0.63, smallCards),
    binArea: { x: 0, y: bottom + 3, w: width, h: BIN_HEIGHT },
    hint: null,
    wire: (tube, entry) => [
      { x: tube.x + tube.w, y: tube.y + tube.h / 2 },
      { x: width - 4, y: tube.y + tube.h / 2 },
      { x: width - 4, y: turn },
      { x: 5, y: turn },
      { x: 5, y: entry.y },
      { x: workerArea.x - 2, y: entry.y },
    ],
  };
}
