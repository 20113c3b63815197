// Arrange the slots of a worker's pool in rows and columns.
const MIN_SLOT = 5;           // px, in both directions
const MAX_SLOT_HEIGHT = 30;   // px
const LABELED_HEIGHT = 14;    // px that a slot needs for the label of its task
const LABELED_WIDTH = 20;
const DIGIT_WIDTH = 8;
const GAUGE_WIDTH = 60;       // px for "100/100"

export function hasPools(scene) {
  return scene.workers.some((worker) => worker.pool);
}

export function holdsLabel({ w, h }) {
  return w >= LABELED_WIDTH && h >= LABELED_HEIGHT;
}

export function fitsText(text, { w }) {
  return w >= 2 + DIGIT_WIDTH * text.length;
}

// Labels matter most, and then size. Slots on top of each other win a tie, because a row looks like a queue.
function merit(cell) {
  return (holdsLabel(cell) ? 1000 : 0) + Math.min(cell.w, 2 * cell.h, 44);
}

// Returns the `cells` of `count` slots at the right end of `room`, and the `frame` around them. If the slots would be
// too small to see, there are no cells, and the frame has room for their count.
export function slotGrid(count, room, maxWidth) {
  let best = null;
  for (let rows = 1; rows <= count; rows++) {
    const columns = Math.ceil(count / rows);
    if ((rows - 1) * columns >= count) continue;
    const gap = room.h / rows > 18 && room.w / columns > 24 ? 2 : 1;
    const w = Math.min(maxWidth, Math.floor((room.w + gap) / columns) - gap);
    const h = Math.min(MAX_SLOT_HEIGHT, Math.floor((room.h + gap) / rows) - gap);
    const grid = { rows, columns, gap, w, h };
    if (Math.min(w, h) >= MIN_SLOT && (!best || merit(grid) >= merit(best))) best = grid;
  }
  const { rows, columns, gap, w, h } = best ?? { rows: 1, columns: 1, gap: 0, w: Math.min(room.w, GAUGE_WIDTH), h: Math.min(room.h, MAX_SLOT_HEIGHT) };
  const size = { w: columns * (w + gap) - gap, h: rows * (h + gap) - gap };
  const frame = { x: room.x + room.w - size.w, y: room.y + Math.round((room.h - size.h) / 2), ...size };
  const cells = Array.from({ length: best ? count : 0 }, (_, index) => (
    { x: frame.x + (index % columns) * (w + gap), y: frame.y + Math.floor(index / columns) * (h + gap), w, h }
  ));
  return { frame, cells };
}
