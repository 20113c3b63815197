// Fit tasks into a rectangle. A `scale` has `widthOf(token)`, and the `gap` between two tasks in px.
import { clamp } from "./dom.js";
import { labelWidth } from "./task_widths.js";

const MORE_WIDTH = 30;  // of the label "+12"

// Return a task with its width `w`, and the `span` that it takes up with a badge that sticks out. Among slivers, there
// is no room for that, and a task only shows what fits inside it.
export function sized(token, scale) {
  const w = scale.widthOf(token);
  if (!scale.hasSlivers) return { ...token, w, span: Math.max(w, token.span) };
  const look = w < labelWidth(token.label) ? `${token.look} sliver` : token.look;
  return { ...token, look, badge: w < token.span ? "" : token.badge, w, span: w };
}

// Return the px that these tasks take up in a row, with a gap after each.
export function rowWidth(tokens, scale) {
  return tokens.reduce((sum, token) => sum + sized(token, scale).span + scale.gap, 0);
}

export function fitsInRow(tokens, room, scale) {
  return rowWidth(tokens, scale) <= room.w + scale.gap;
}

// Line tasks up with the first one at the right end, where they leave. `count` includes those that have no token, and
// `reserve` is the room that is left for those that don't fit.
// Returns their boxes, the left edge of the line, and how many tasks didn't fit.
export function lineUp(tokens, count, room, scale, reserve = MORE_WIDTH) {
  const allFit = count === tokens.length && fitsInRow(tokens, room, scale);
  const limit = room.x + (allFit ? 0 : reserve);
  const boxes = [];
  let right = room.x + room.w;
  for (const token of tokens) {
    const box = sized(token, scale);
    if (right - box.span < limit) break;
    boxes.push({ ...box, x: right - box.span, y: room.y, h: room.h });
    right -= box.span + scale.gap;
  }
  return { boxes, left: right, hidden: count - boxes.length };
}

function rowsIn(room) {
  return Math.max(1, Math.floor((room.h + 2) / 21));
}

// Stack tasks in reading order, and return the boxes of those that fit.
export function stack(tokens, room, scale) {
  const rows = rowsIn(room);
  const h = Math.min(24, Math.floor((room.h + 2) / rows) - 2);
  const boxes = [];
  let x = 0;
  let row = 0;
  for (const token of tokens) {
    const box = sized(token, scale);
    if (x + box.span > room.w) {
      x = 0;
      row += 1;
    }
    if (row === rows || box.span > room.w) break;
    boxes.push({ ...box, x: room.x + x, y: room.y + row * (h + 2), h });
    x += box.span + scale.gap;
  }
  return boxes;
}

// Stack as many of the latest tasks as fit.
export function stackLatest(tokens, room, scale) {
  for (let first = 0; ; first++) {
    const boxes = stack(tokens.slice(first), room, scale);
    if (boxes.length === tokens.length - first) return boxes;
  }
}

// Return the scale for equal tasks without labels. It has room for `most` of them, so that stacks can be compared.
export function sliverScale(most, room) {
  const width = clamp(Math.floor(room.w / Math.ceil(most / rowsIn(room))) - 1, 2, 11);
  return { widthOf: () => width, gap: 1, hasSlivers: true };
}
