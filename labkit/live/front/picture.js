// The whole component: a caption, the stage and the controls. widget.js feeds it from a kernel, page.js from a film
// that is embedded in the page.
import { Controls } from "./controls.js";
import { add, setStyle, setText } from "./dom.js";
import { FaultButtons } from "./fault_buttons.js";
import { NARROW_BELOW, stackedHeight, stageHeight } from "./floor_plan.js";
import { claimKeys } from "./keys.js";
import { layOut } from "./layout.js";
import { Legend } from "./legend.js";
import { Motion } from "./motion.js";
import { Playhead } from "./playhead.js";
import { ProgramOutput } from "./program_output.js";
import { RaceBoard } from "./race_board.js";
import { Stage } from "./stage.js";
import { TaskHistory } from "./task_history.js";

const BASE_FONT_SIZE = 14;       // px; a larger font scales the whole picture
const MIN_WIDTH = 320;           // px; below that, the picture is scaled down
// The ms between two frames of a race, by the playhead's mode. A live race has to leave the processor to its workers.
const RACE_FRAME_TIMES = { following: 45, playing: 28 };
const ANNOUNCE_INTERVAL = 4000;  // ms between two sentences for a screen reader

// Return the scene's caption, or its totals as the moving tasks show them.
function captionOf(scene, { arriving, refilled }) {
  const moving = new Set(arriving.filter(({ look }) => !look.includes("copy")).map(({ task }) => task));
  if (!moving.size && !refilled.length) return scene.caption;
  const [template, done, ready, held] = scene.totals;
  const finishing = Math.min(done, moving.size);
  const format = (count) => count.toLocaleString("en-US");
  return template
    .replace("{done}", format(done - finishing))
    .replace("{ready}", format(ready + refilled.length))
    .replace("{held}", `${format(held - refilled.length)} with workers${finishing ? `, ${finishing} finishing` : ""}`);
}

export class Picture {
  playhead = new Playhead();
  #motion = null;
  #size = "";
  #endless = false;
  #minHeight = 1;  // px that an endless picture needs for its workers
  #board = null;  // the lanes, once there has been a race
  #isRace = false;
  #drawn = -Infinity;
  #wasResting = true;
  #requested = false;
  #announced = -Infinity;
  #reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");

  // `send(message)` reaches the kernel; without it there are no faults, and only the histories in the film.
  constructor(parent, send = null) {
    this.send = send;
    this.root = add(parent, "div", { class: "lk-live", "data-frames": 0 });  // frames drawn, for measurements
    const body = add(this.root, "div", { class: "lk-body" });
    this.caption = add(body, "div", { class: "lk-caption", role: "group", "aria-label": "Caption" });
    this.title = add(this.caption, "b");
    this.sentence = add(this.caption, "span");
    this.legend = new Legend(this.caption);
    this.frame = add(body, "div", { class: "lk-picture", role: "group", "aria-label": "The producer, the queue and the workers" });
    this.stage = new Stage(this.frame);
    this.output = new ProgramOutput(body, () => this.redraw());
    this.controls = new Controls(body, this.playhead, () => this.redraw());
    this.history = new TaskHistory(body, (task, lane) => this.#lookUp(task, lane), () => this.focus());
    this.history.listenTo(this.stage.taskLayer);
    const places = { stage: this.stage.element, bar: this.controls.element, overlay: body };
    this.faults = new FaultButtons(places, (fault, target) => send({ fault, target }));
    this.spoken = add(body, "div", { class: "lk-hidden", role: "status" });

    this.frame.addEventListener("blur", () => this.#markScrollers());
    this.releaseKeys = claimKeys(this.root);
    this.resizes = new ResizeObserver(() => this.#resize());
    this.resizes.observe(this.root);
    this.#resize();
  }

  close() {
    this.resizes.disconnect();
    this.releaseKeys();
  }

  // Take the focus from a control that is gone. The picture is only focusable for that long, so that a click on it
  // doesn't take the arrow keys away from the notebook.
  focus() {
    if (!this.frame.hasAttribute("tabindex")) this.frame.tabIndex = -1;
    this.frame.focus({ preventScroll: true });
  }

  // Call `change`, and take the focus if that removes, hides or disables the element that has it.
  keepingFocus(change) {
    const focused = document.activeElement;
    const wasInside = this.root.contains(focused);
    change();
    if (wasInside && (focused.disabled || !focused.getClientRects().length)) this.focus();
  }

  // Let the Tab key reach the part that may have to be scrolled.
  #markScrollers() {
    if (document.activeElement !== this.frame) this.frame.removeAttribute("tabindex");
    if (this.#endless) {
      this.caption.tabIndex = 0;
    } else if (this.root.classList.contains("fixed")) {
      this.frame.tabIndex = 0;
    }
  }

  // Give a race a `height` in px, or "100%" of the parent; without one, it takes the height that it needs.
  // `heading: false` leaves out the title and the caption. An `endless` experiment can't be replayed, and its picture
  // fills the height, with the queue above the workers.
  configure({ height = null, heading = true, endless = false }) {
    this.#endless = endless;
    this.playhead.keepsPast = !endless;
    this.root.classList.toggle("endless", endless);
    this.root.classList.toggle("fixed", height !== null);
    this.root.classList.toggle("no-heading", !heading);
    this.root.style.height = typeof height === "number" ? `${height}px` : height ?? "";
    this.#markScrollers();
    this.#resize();
  }

  #resize() {
    const room = this.frame.clientWidth;
    if (!room) return;
    let scale = Math.min(parseFloat(getComputedStyle(this.frame).fontSize) / BASE_FONT_SIZE, room / MIN_WIDTH);
    let filled = null;
    if (this.#endless) {
      this.root.classList.add("narrow");
      setStyle(this.frame, "");
      if (!this.frame.clientHeight) return;
      scale = Math.min(scale, this.frame.clientHeight / this.#minHeight);
      filled = Math.floor(this.frame.clientHeight / scale);
    }
    const width = Math.floor(room / scale);
    const height = filled ?? stageHeight(width);
    this.root.classList.toggle("narrow", this.#endless || width < NARROW_BELOW);
    if (this.#isRace) {
      const fixed = this.root.classList.contains("fixed");
      if (fixed) setStyle(this.frame, "");
      this.#board.resize({ width: room, height: fixed ? this.frame.clientHeight : null, scale });
    } else if (!this.#endless) {
      setStyle(this.frame, `height:${height * scale}px`);
    }
    setStyle(this.stage.element, `width:${width}px;height:${height}px;transform:scale(${scale})`);
    if (`${width} ${filled}` !== this.#size) this.#motion = new Motion((scene) => layOut(scene, width, filled));
    this.#size = `${width} ${filled}`;
    this.redraw();
  }

  // Switch between a single experiment and a race. A film can have both, one after the other.
  #showKindOf(scene) {
    const isRace = scene.lanes !== undefined;
    if (isRace) this.#board ??= new RaceBoard(this.frame, this.history);
    const legendChanged = this.legend.show(scene.legend ?? []);
    const minHeight = this.#endless ? stackedHeight(scene) : 1;
    if (isRace === this.#isRace && !legendChanged && minHeight === this.#minHeight) return;
    this.#minHeight = minHeight;
    this.#isRace = isRace;
    this.root.classList.toggle("race", isRace);
    this.#resize();
  }

  // Draw at the next opportunity, and keep drawing for as long as the film moves.
  redraw() {
    if (this.#requested) return;
    this.#requested = true;
    requestAnimationFrame(() => {
      this.#requested = false;
      if (!this.#motion || !this.playhead.newest || !this.root.isConnected) return;
      const skips = this.#isRace && this.playhead.moving && performance.now() - this.#drawn < RACE_FRAME_TIMES[this.playhead.mode];
      if (!skips) this.keepingFocus(() => this.draw());
      if (this.playhead.moving) this.redraw();
    });
  }

  draw() {
    const { playhead } = this;
    if (!this.#motion) return;
    this.#drawn = performance.now();
    playhead.tick();
    const index = playhead.indexAt(playhead.position);
    const scene = playhead.scenes[index];
    const age = Math.max(0, playhead.position - scene.t);
    const animated = !this.#reducedMotion.matches;
    this.#showKindOf(scene);
    let layout = scene;
    let { caption } = scene;
    if (this.#isRace) {
      this.#board.draw(playhead, index, animated);
    } else {
      const frame = this.#motion.frame(playhead.scenes, index, playhead.position, animated && !playhead.resting);
      this.stage.draw(frame, animated && scene.running ? age : 0);
      layout = frame.layout;
      caption = captionOf(scene, frame.lag);
    }
    this.faults.show(playhead.mode === "following" ? layout : null);
    this.output.show(scene, playhead.scenes);
    this.controls.show(scene, scene.now + (scene.running ? age : 0));
    setText(this.title, scene.title || (playhead.newest.take ? `Run ${scene.take + 1}` : ""));
    setText(this.sentence, caption);
    this.caption.title = [scene.caption, scene.metrics].filter(Boolean).join("\n");
    this.caption.classList.toggle("result", scene.final && caption === scene.caption && !this.#isRace);
    this.#announce(scene);
    if (playhead.resting && !this.#wasResting) this.root.dispatchEvent(new Event("lk-end", { bubbles: true }));
    this.#wasResting = playhead.resting;
    this.root.dataset.frames = Number(this.root.dataset.frames) + 1;
  }

  #announce(scene) {
    if (this.spoken.textContent === scene.say) return;
    // An endless picture's title says what the last button did, which can't wait.
    const isNews = this.#endless && !this.spoken.textContent.startsWith(scene.title);
    if (!isNews && !scene.final && this.playhead.moving && performance.now() - this.#announced < ANNOUNCE_INTERVAL) return;
    this.#announced = performance.now();
    setText(this.spoken, scene.say);
  }

  #lookUp(task, lane) {
    const { scenes, newest, position } = this.playhead;
    const { take } = scenes[this.playhead.indexAt(position)];
    const result = scenes.find((scene) => scene.final && scene.take === take);
    const histories = (result?.lanes?.[lane] ?? result)?.histories;
    if (histories?.length) {
      const found = typeof task === "number" ? histories[task] : histories.find(([label]) => [task, `#${task}`].includes(label));
      this.history.show(found?.[1] ?? "This run has no such task.");
    } else if (this.send && take === newest.take) {
      this.send({ task, lane });
    } else {
      this.history.show("This run is too large for the picture to include task histories. To see a task's history, call <code>tables.task_history(run, task)</code>.");
    }
  }
}
