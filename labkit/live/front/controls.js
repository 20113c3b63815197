// The bar below the picture: play and pause, step, the scrubber, the clock, the speed, and one button per experiment.
import { clockText } from "./clock.js";
import { add, setAttribute, setText } from "./dom.js";

const SPEEDS = [0.25, 0.5, 1, 2, 5, 10];
const KEY_STEP = 0.25;  // seconds that an arrow key moves the scrubber
const MAX_TAKE_BUTTONS = 4;

export class Controls {
  #takes = "";

  // `changed` is called after the user has moved the playhead.
  constructor(parent, playhead, changed) {
    this.playhead = playhead;
    this.changed = changed;
    this.element = add(parent, "div", { class: "lk-player" });
    this.play = add(this.element, "button", { type: "button", class: "lk-play" });
    this.step = add(this.element, "button", { type: "button", class: "lk-step", title: "Go to the next change" }, "Step");
    this.scrubber = add(this.element, "input", { type: "range", min: 0, step: "any", "aria-label": "Position in the run" });
    this.clock = add(this.element, "time");
    this.live = add(this.element, "button", { type: "button", title: "Catch up with the running experiment" }, "Go live");
    this.takeButtons = add(this.element, "span", { class: "lk-takes" });
    this.speed = add(this.element, "select", { "aria-label": "Replay speed" });
    for (const speed of SPEEDS) add(this.speed, "option", { value: speed }, `${speed}×`);

    this.#on(this.play, "click", () => (this.#running ? playhead.pauseAt(playhead.position) : playhead.play()));
    this.#on(this.step, "click", () => (playhead.resting ? playhead.pauseAt(0) : playhead.step()));
    this.#on(this.live, "click", () => playhead.follow());
    this.#on(this.speed, "change", () => { playhead.speed = Number(this.speed.value); });
    this.#on(this.scrubber, "input", () => {
      const atEnd = Number(this.scrubber.value) >= Number(this.scrubber.max) - 0.001;
      playhead.pauseAt(atEnd ? Infinity : Number(this.scrubber.value));
    });
    this.#on(this.scrubber, "keydown", (event) => {
      const direction = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
      if (!direction) return;
      event.preventDefault();
      playhead.pauseAt(playhead.position + direction * KEY_STEP);
    });
  }

  get #running() {
    return this.playhead.mode !== "paused" && !this.playhead.resting;
  }

  #on(element, type, listener) {
    element.addEventListener(type, (event) => {
      listener(event);
      this.changed();
    });
  }

  // `clock` is the run's time in real seconds.
  show(scene, clock) {
    const { playhead } = this;
    const empty = playhead.end <= 0 || (playhead.scenes.length === 1 && !scene.published);
    for (const control of [this.play, this.step, this.scrubber]) control.toggleAttribute("disabled", empty);
    const action = playhead.resting ? "Replay" : this.#running && !empty ? "Pause" : "Play";
    setText(this.play, action);
    setAttribute(this.play, "data-action", action);
    setAttribute(this.scrubber, "max", Math.max(playhead.end, playhead.position).toFixed(3));
    this.scrubber.value = empty ? 0 : playhead.position;
    const time = clockText(scene, clock);
    setAttribute(this.scrubber, "aria-valuetext", time.replace(/ s\b/, " seconds"));
    setText(this.clock, time);
    // A converted time changes its length, which must not move the scrubber.
    this.clock.classList.toggle("converted", !time.endsWith(" s"));
    this.live.toggleAttribute("hidden", playhead.newest.final || playhead.mode === "following");
    if (Number(this.speed.value) !== playhead.speed) {
      if (!SPEEDS.includes(playhead.speed)) add(this.speed, "option", { value: playhead.speed }, `${playhead.speed}×`);
      this.speed.value = playhead.speed;
    }
    this.#showTakes(scene);
  }

  // With several experiments in the film, a button for each one goes to its result.
  #showTakes(scene) {
    const { playhead } = this;
    const key = `${playhead.newest.film} ${playhead.newest.take} ${playhead.newest.final} ${playhead.scenes[0].t}`;
    if (key !== this.#takes) {
      this.#takes = key;
      this.takeButtons.replaceChildren();
      const results = playhead.newest.take ? playhead.scenes.filter((result) => result.final) : [];
      for (const result of results.slice(-MAX_TAKE_BUTTONS)) {
        const attributes = { type: "button", title: result.caption, "data-take": result.take };
        const button = add(this.takeButtons, "button", attributes, `Run ${result.take + 1}`);
        add(button, "span", {}, `: ${clockText(result, result.now)}`);
        this.#on(button, "click", () => playhead.pauseAt(result === playhead.newest ? Infinity : result.until - 0.001));
      }
    }
    for (const button of this.takeButtons.children) {
      setAttribute(button, "aria-pressed", String(Number(button.dataset.take) === scene.take));
    }
  }
}
