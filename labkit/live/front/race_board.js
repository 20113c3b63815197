// Arrange the lanes of a race in a grid, and draw each of them on a stage of its own.
import { add, clamp, setAttribute, setStyle, setText } from "./dom.js";
import { NARROW_BELOW } from "./floor_plan.js";
import { LaneLayout } from "./lane_layout.js";
import { Motion } from "./motion.js";
import { Stage } from "./stage.js";

const BOARD_WIDTH = 830;   // px that two lanes need side by side, at scale 1
const BOARD_HEIGHT = 324;  // px that up to four lanes need
const BOARD_GAP = 6;
const LANE_HEADER = 22;
const LANE_PADDING = 5;    // px between a lane's sides and its stage, including the border
const MIN_LANE_HEIGHT = 150;
const MAX_LANE_HEIGHT = 230;
const MIN_BOARD_SCALE = 0.75;
const MAX_STACKED_WORKERS = 5;  // with more, three lanes don't fit on top of each other

// Return the number of columns and rows, and the height that they need.
function gridOf(lanes, narrow) {
  const count = Math.max(1, lanes.length);
  const fewWorkers = lanes.every((lane) => lane.workers.length <= MAX_STACKED_WORKERS);
  const columns = narrow || count <= 2 || (count === 3 && fewWorkers) ? 1 : 2;
  const rows = Math.ceil(count / columns);
  const wraps = narrow || count > 4;
  return { columns, rows, height: wraps ? rows * (MIN_LANE_HEIGHT + BOARD_GAP) - BOARD_GAP : BOARD_HEIGHT };
}

// Return a lane's status. A symbol replaces its first words if a small lane needs the room.
function statusOf({ phase, status, finding }, small) {
  if (phase === "flawed") return small ? status.replace("Done in", "⚠") : `⚠ ${status}`;
  return small && finding ? status.replace("Done in", "✓") : status;
}

class LaneView {
  #size = "";
  #motion = null;

  constructor(parent, index) {
    this.index = index;
    this.element = add(parent, "div", { class: "lk-lane", role: "group" });
    const header = add(this.element, "div", { class: "lk-lane-header" });
    this.title = add(header, "b");
    this.finding = add(header, "span", { class: "lk-finding" });
    this.status = add(header, "span", { class: "lk-status" });
    this.stage = new Stage(this.element);
  }

  place(x, y, w, h) {
    setStyle(this.element, `left:${x}px;top:${y}px;width:${w}px;height:${h}px`);
    const width = w - 2 * LANE_PADDING;
    const height = h - LANE_HEADER - 3;
    if (this.#size === `${width} ${height}`) return;
    this.#size = `${width} ${height}`;
    setStyle(this.stage.element, `left:${LANE_PADDING - 1}px;top:${LANE_HEADER - 1}px;width:${width}px;height:${height}px`);
    this.#motion = new Motion((scene) => new LaneLayout(scene, this.index, width, height));
  }

  draw({ scenes, position, resting }, index, animated) {
    const scene = scenes[index];
    const lane = scene.lanes[this.index];
    // A lane's scene can be older than the race's. A recording says when it began, a live lane when it was taken.
    const age = Math.max(0, position - (lane.t ?? scene.t - (scene.at - lane.at || 0)));
    const frame = this.#motion.frame(scenes, index, position, animated && !resting);
    this.stage.draw(frame, animated && lane.running ? age : 0);
    const small = !frame.layout.plan.wide;
    setAttribute(this.element, "class", `lk-lane ${lane.phase}${small ? " small" : ""}`);
    setAttribute(this.element, "aria-label", lane.title);
    setAttribute(this.title.parentNode, "title", lane.say);
    setText(this.title, lane.title);
    setText(this.finding, lane.finding);
    setText(this.status, statusOf(lane, small));
  }
}

export class RaceBoard {
  #lanes = [];
  #room = { width: BOARD_WIDTH, height: null, scale: 1 };

  constructor(frame, history) {
    this.frame = frame;
    this.history = history;
    this.sizer = add(frame, "div", { class: "lk-board-size" });
    this.element = add(this.sizer, "div", { class: "lk-board" });
    this.invitation = add(this.sizer, "div", { class: "lk-invitation" });
  }

  // `room` has the frame's `width`, its `height` if that is fixed, and the `scale` of its font.
  resize(room) {
    this.#room = room;
  }

  #arrange(lanes) {
    const room = this.#room;
    const narrow = room.width / room.scale < NARROW_BELOW && (room.height === null || room.width < NARROW_BELOW);
    const grid = gridOf(lanes, narrow);
    const wanted = room.height === null ? room.scale : Math.max(MIN_BOARD_SCALE, room.height / grid.height);
    const scale = narrow ? clamp((2 * room.width) / BOARD_WIDTH, MIN_BOARD_SCALE, 1) : clamp(room.width / BOARD_WIDTH, MIN_BOARD_SCALE, wanted);
    const width = Math.floor(room.width / scale);
    const available = Math.max(grid.height, Math.floor((room.height ?? 0) / scale));
    const w = Math.floor((width + BOARD_GAP) / grid.columns) - BOARD_GAP;
    const h = Math.min(MAX_LANE_HEIGHT, Math.floor((available + BOARD_GAP) / grid.rows) - BOARD_GAP);
    const height = grid.rows * (h + BOARD_GAP) - BOARD_GAP;
    if (room.height === null) setStyle(this.frame, `height:${height * scale}px`);
    setStyle(this.sizer, `height:${Math.floor(height * scale)}px`);
    setStyle(this.element, `width:${width}px;height:${height}px;transform:scale(${scale})`);
    this.#lanes.forEach((view, index) => {
      view.place((index % grid.columns) * (w + BOARD_GAP), Math.floor(index / grid.columns) * (h + BOARD_GAP), w, h);
    });
  }

  draw(playhead, index, animated) {
    const { lanes, caption } = playhead.scenes[index];
    while (this.#lanes.length > lanes.length) this.#lanes.pop().element.remove();
    while (this.#lanes.length < lanes.length) {
      const view = new LaneView(this.element, this.#lanes.length);
      this.history.listenTo(view.stage.taskLayer, view.index);
      this.#lanes.push(view);
    }
    setText(this.invitation, lanes.length ? "" : caption);
    this.#arrange(lanes);
    for (const view of this.#lanes) view.draw(playhead, index, animated);
  }
}
