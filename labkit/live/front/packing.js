// Fit tasks into a rectangle. A task's width shows its cost; where room is short, the widths shrink toward the
// smallest that still holds the label.
import { clamp } from "./dom.js";

export const MAX_TASK_WIDTH = 60;
const TASK_GAP = 3;
const WIDTH_PER_DOT = 4.5;
const MORE_WIDTH = 30;  // of the label "+12"

export function taskWidth(token, maxCost, squeeze = 1) {
  const smallest = clamp(8 + 7.5 * token.label.length, 20, MAX_TASK_WIDTH);
  const extra = token.cost * Math.min(WIDTH_PER_DOT, (MAX_TASK_WIDTH - 22) / maxCost);
  return Math.round(clamp(smallest + extra * squeeze, smallest, MAX_TASK_WIDTH));
}

function rowWidth(widths) {
  return widths.reduce((sum, width) => sum + width + TASK_GAP, 0);
}

// Line tasks up with the first one at the right end, where they leave. `count` includes those that have no token.
// `widthOf(token, squeeze)` is a task's width, and `reserve` the room that is left for those that don't fit.
// Returns their boxes, the left edge of the line, and how many tasks didn't fit.
export function lineUp(tokens, count, room, { widthOf, final, reserve = MORE_WIDTH }) {
  let widths = [];
  // In the result, it matters more which tasks are there than what they cost.
  for (const squeeze of final ? [1, 0.75, 0.5, 0] : [1, 0.75, 0.5, 0.3]) {
    widths = tokens.map((token) => widthOf(token, squeeze));
    if (rowWidth(widths) <= room.w + TASK_GAP) break;
  }
  const allFit = count === tokens.length && rowWidth(widths) <= room.w + TASK_GAP;
  const limit = room.x + (allFit ? 0 : reserve);
  const boxes = [];
  let right = room.x + room.w;
  for (const [index, token] of tokens.entries()) {
    if (right - widths[index] < limit) break;
    boxes.push({ ...token, x: right - widths[index], y: room.y, w: widths[index], h: room.h });
    right -= widths[index] + TASK_GAP;
  }
  return { boxes, left: right, hidden: count - boxes.length };
}

// Stack tasks in reading order. If they don't fit with their labels, they become slivers, thin enough for `most`
// of them, so that stacks next to each other can be compared.
export function stack(tokens, room, widthOf, most = tokens.length) {
  const rows = Math.max(1, Math.floor((room.h + 2) / 21));
  const height = Math.min(24, Math.floor((room.h + 2) / rows) - 2);
  for (const squeeze of [1, 0.6, 0.3, 0]) {
    const boxes = wrap(tokens, room, rows, height, (token) => widthOf(token, squeeze), TASK_GAP);
    if (boxes.length === tokens.length) return boxes;
  }
  const width = clamp(Math.floor(room.w / Math.ceil(most / rows)) - 1, 2, 12);
  const fitting = rows * Math.floor(room.w / (width + 1));
  const slivers = tokens.slice(Math.max(0, tokens.length - fitting)).map((token) => ({ ...token, look: `${token.look} sliver` }));
  return wrap(slivers, room, rows, height, () => width, 1);
}

function wrap(tokens, room, rows, height, widthOf, gap) {
  const boxes = [];
  let x = 0;
  let row = 0;
  for (const token of tokens) {
    const w = widthOf(token);
    if (x + w > room.w) {
      x = 0;
      row += 1;
    }
    if (row === rows || w > room.w) break;
    boxes.push({ ...token, x: room.x + x, y: room.y + row * (height + 2), w, h: height });
    x += w + gap;
  }
  return boxes;
}
