// The scenes of a film and the position in it. While following a live run, the position is always at the newest scene:
// a slow browser draws fewer frames, but never works off a backlog.
import { clamp } from "./dom.js";
import { unfold } from "./race_film.js";

const MAX_SCENES = 2000;  // a longer film is thinned out
const RECENT = 5;        // seconds of film that moving tasks may depend on
const MAX_DRIFT = 0.25;   // seconds between the position and the live run that are evened out gradually

export class Playhead {
  scenes = [];
  position = 0;       // seconds of film
  mode = "following"; // or "playing", "paused"
  speed = 1;
  keepsPast = true;
  #arrived = 0;       // when the newest scene came, in seconds of the browser's clock
  #ticked = null;

  get newest() { return this.scenes.at(-1); }

  // How far the film has got.
  get end() {
    const { t, until } = this.newest;
    return Math.min(until, t + performance.now() / 1000 - this.#arrived);
  }

  get resting() { return this.newest.final && this.position >= this.newest.until; }

  get moving() {
    return this.mode === "playing" || (this.mode === "following" && this.position < this.newest.until);
  }

  // Add the newest scene, in place of those that begin at the same time or later.
  add(scene) {
    for (const unfolded of unfold(scene)) this.#append(unfolded);
  }

  #append(scene) {
    if (scene.film !== this.newest?.film) {
      this.scenes = [];
      this.mode = "following";
    }
    while (this.newest?.t >= scene.t) this.scenes.pop();
    if (this.scenes.length >= MAX_SCENES) this.scenes = this.scenes.filter((kept, index) => index % 2 === 0 || kept.final);
    this.scenes.push(scene);
    while (!this.keepsPast && this.scenes[1]?.t < scene.t - RECENT) this.scenes.shift();
    this.#arrived = performance.now() / 1000;
  }

  // Add scenes that came before this page was watching.
  addEarlier(earlier) {
    const scenes = earlier.flatMap(unfold);
    // Jupyter may hand over a message before the change of a trait that was sent earlier.
    if (scenes[0].film !== this.newest.film) this.add(scenes.at(-1));
    const last = scenes.at(-1).t;
    const newer = this.scenes.filter((scene) => scene.t >= last);
    this.scenes = [...scenes.filter((scene) => scene.t < (newer[0] ?? this.newest).t), ...(newer.length ? newer : [this.newest])];
  }

  // Treat the film as finished long ago, and rest on its last scene.
  skipToEnd() {
    this.#arrived = -Infinity;
    this.position = this.end;
  }

  indexAt(position) {
    return Math.max(0, this.scenes.findLastIndex((scene) => scene.t <= position));
  }

  play() {
    if (this.resting) this.position = 0;
    this.mode = "playing";
    this.#ticked = null;
  }

  pauseAt(position) {
    this.position = clamp(position, 0, this.end);
    this.mode = "paused";
  }

  // Pause at the end of the next scene, when as much of its movement as possible has happened.
  step() {
    const after = this.scenes[this.indexAt(this.position) + 2];
    this.pauseAt(after ? after.t - 0.001 : this.end);
  }

  follow() { this.mode = "following"; }

  // Go to a moment of the run's ledger, as the kernel asks.
  cue({ at, playing, speed }) {
    this.skipToEnd();
    const index = Math.max(0, this.scenes.findLastIndex((scene) => scene.at <= at));
    const scene = this.scenes[index];
    const next = this.scenes[index + 1];
    this.pauseAt(next ? Math.min(scene.t + at - scene.at, next.t - 0.001) : this.end);
    this.speed = speed;
    if (playing) this.play();
  }

  // Move on to the present moment.
  tick() {
    const now = performance.now() / 1000;
    const elapsed = now - (this.#ticked ?? now);
    const end = this.end;
    if (this.mode === "playing") {
      this.position += elapsed * this.speed;
      if (this.position >= end) this.mode = "following";
    } else if (this.mode === "following") {
      // Scenes don't arrive evenly, and jumping to each one would make the tasks jitter.
      const drift = end - (this.position + elapsed);
      const jump = Math.abs(drift) > MAX_DRIFT || end === this.newest.until;
      this.position = jump ? end : this.position + elapsed + drift / 8;
    }
    if (this.mode === "following") this.position = clamp(this.position, this.newest.t, this.newest.until);
    this.#ticked = this.moving ? now : null;
  }
}
