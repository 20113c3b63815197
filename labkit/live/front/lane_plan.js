// Decide where the producer, the queues, the workers and the bins go in one lane of a race: the floor plan of the
// single picture, in a fraction of its room.
import { clamp } from "./dom.js";
import { curve, middle } from "./floor_plan.js";
import { hasPools } from "./slot_grid.js";
import { costsDiffer } from "./task_widths.js";

const LANE_LABEL_HEIGHT = 15;
const WIDE_LANE = 600;        // px
const SIDE_LABEL_WIDTH = 124; // px for a queue's name where there is no room above the queue
const LANE_BIN_HEIGHT = 20;
const RESTING_CARD_WIDTH = 106;  // px for a worker's name and its slot
const WIDE_RESTING_CARD_WIDTH = 152;
const MIN_LANE_ROW = 15;
const MAX_LANE_ROW = 40;
const MAX_POOL_ROW = 60;

// Return the queues' rectangles, each with that of its `label`.
function laneTubes(count, area, wide) {
  const pitch = Math.min(56, area.h / count);
  const above = pitch >= LANE_LABEL_HEIGHT + 12;
  const h = Math.round(clamp(pitch - (above ? LANE_LABEL_HEIGHT + 1 : 3), 11, 28));
  const first = (area.h - pitch * count) / 2 + (pitch - h + (above && count > 1 ? LANE_LABEL_HEIGHT : 0)) / 2;
  const indent = above ? 0 : wide ? SIDE_LABEL_WIDTH : area.w / 2;
  return Array.from({ length: count }, (_, row) => {
    const y = Math.round(Math.max(above ? LANE_LABEL_HEIGHT : 0, first + row * pitch));
    const label = above
      ? { x: area.x + 1, y: y - LANE_LABEL_HEIGHT, w: area.w - 2, h: LANE_LABEL_HEIGHT }
      : { x: area.x, y: y + (h - LANE_LABEL_HEIGHT) / 2, w: indent - 5, h: LANE_LABEL_HEIGHT };
    return { x: area.x + indent, y, w: area.w - indent, h, label, inlet: area.x };
  });
}

function restingCardWidth(lane, wide) {
  if (!wide) return RESTING_CARD_WIDTH;
  return costsDiffer(lane) && !hasPools(lane) ? WIDE_RESTING_CARD_WIDTH : Infinity;
}

// A card and a tray for each worker; with too many for one column, only small cards.
function laneDesks(lane, area, wide, atRest) {
  const count = lane.workers.length;
  const pooled = hasPools(lane);
  const cardShare = wide ? (pooled ? 0.68 : 0.58) : pooled ? 0.75 : 0.72;
  const columns = Math.ceil(count / Math.max(1, Math.floor(area.h / MIN_LANE_ROW)));
  const perColumn = Math.ceil(count / columns);
  const pitch = Math.min(pooled ? MAX_POOL_ROW : MAX_LANE_ROW, area.h / perColumn);
  const top = (area.h - pitch * perColumn) / 2;
  const gap = pitch >= 30 ? 5 : 2;
  return Array.from({ length: count }, (_, index) => {
    const y = Math.round(top + (index % perColumn) * pitch + gap / 2);
    const h = Math.round(pitch - gap);
    if (columns > 1) {
      const w = area.w / columns;
      return { card: { x: area.x + Math.floor(index / perColumn) * w, y, w: w - 3, h }, tray: null };
    }
    const w = Math.round(Math.min(area.w * cardShare, atRest ? restingCardWidth(lane, wide) : Infinity));
    return { card: { x: area.x, y, w, h }, tray: { x: area.x + w + 4, y, w: area.w - w - 4, h } };
  });
}

// Once the race is `atRest`, a lane gives the room of its empty buffers to the finished tasks if they need it.
export function lanePlan(lane, width, height, atRest) {
  const wide = width >= WIDE_LANE;
  const size = wide ? 28 : 18;
  const x = size + (wide ? 26 : 12);
  const queueArea = { x, w: Math.round(width * (wide ? 0.29 : 0.26)), h: height - (lane.bins.length ? LANE_BIN_HEIGHT + 2 : 0) };
  const queues = laneTubes(lane.queues.length, queueArea, wide);
  const left = x + queueArea.w + (wide ? 56 : 28);
  const workerArea = { x: left, y: 0, w: width - left, h: height };
  const binWidth = (x + queueArea.w + 4) / lane.bins.length;
  return {
    wide,
    bare: !lane.numbered,
    // The tasks of a race are short. At the single picture's pace, they would be done before they reach their workers.
    tempo: lane.numbered ? 2.5 : 4,
    // Hundreds of acks per second would only hide the tasks.
    hidesAnswers: !lane.numbered,
    producer: { x: 0, y: middle(queues) - size / 2, w: size, h: size },
    queues,
    workerArea,
    desks: laneDesks(lane, workerArea, wide, atRest),
    bins: lane.bins.map((_, index) => ({ x: index * binWidth, y: height - LANE_BIN_HEIGHT - 1, w: binWidth - 4, h: LANE_BIN_HEIGHT })),
    wire: (tube, entry) => curve({ x: tube.x + tube.w, y: tube.y + tube.h / 2 }, { x: left - 2, y: entry.y }),
  };
}
