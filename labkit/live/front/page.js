// Play a film that is embedded in the page, without a kernel or a network.
import { Picture } from "./picture.js";
import { raceOf } from "./race_film.js";

async function unpack(packed) {
  const bytes = Uint8Array.from(atob(packed), (letter) => letter.charCodeAt(0));
  return new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"))).json();
}

// A folded player starts when it is opened, and one inside [data-plays] starts right away. Others rest on the result.
function startAutomatically(holder, picture) {
  if (matchMedia("(prefers-reduced-motion: reduce)").matches) return;
  const start = () => {
    picture.playhead.play();
    picture.redraw();
  };
  const fold = holder.parentElement.matches("details") ? holder.parentElement : null;
  fold?.addEventListener("toggle", () => {
    if (fold.open) start();
  });
  if (holder.closest("[data-plays]")) start();
}

function mount(holder, scenes) {
  holder.querySelector(".lk-still").remove();
  const picture = new Picture(holder);
  const { playhead } = picture;
  picture.configure({ height: Number(holder.dataset.height) || null });
  for (const scene of scenes) playhead.add(scene);
  playhead.skipToEnd();
  const widget = globalThis.labkitPlayhead;
  if (widget?.newest.film === playhead.newest.film) {
    globalThis.labkitPlayhead = null;
    playhead.position = Math.min(widget.position, playhead.end);
    playhead.mode = widget.mode === "paused" ? "paused" : "playing";
    playhead.speed = widget.speed;
  }
  if (globalThis.labkitFocusedPlayhead?.newest.film === playhead.newest.film) {
    globalThis.labkitFocusedPlayhead = null;
    if (document.activeElement === document.body) picture.focus();
  }
  startAutomatically(holder, picture);
  picture.draw();
  picture.redraw();
}

export async function playFilm(name, packed) {
  const scenes = await unpack(packed);
  // JupyterLab runs this script again whenever it puts the output back on the page.
  for (const holder of document.querySelectorAll(`[data-film="${name}"]:has(.lk-still)`)) mount(holder, scenes);
}

const racesByHolder = new WeakMap();

// Play any of the films of `race_films` together in `holder`, in place of its content.
//
// The race rests on its result, unless `start` is "paused" or "playing". See `Picture.configure` for the other options.
// The holder gets an "lk-end" event whenever the race reaches its end. Returns { play, skipToEnd, destroy }.
export async function playRace(holder, packedFilms, { height = null, heading = true, start = "end" } = {}) {
  const films = await Promise.all(packedFilms.map(unpack));
  racesByHolder.get(holder)?.destroy();
  holder.replaceChildren();
  const picture = new Picture(holder);
  const { playhead } = picture;
  picture.configure({ height, heading });
  playhead.add(raceOf(films));
  playhead.skipToEnd();
  const race = {
    play() {
      playhead.play();
      picture.redraw();
    },
    skipToEnd() {
      playhead.pauseAt(Infinity);
      picture.redraw();
    },
    destroy() {
      picture.close();
      picture.root.remove();
    },
  };
  racesByHolder.set(holder, race);
  if (start === "paused") playhead.pauseAt(0);
  if (start === "playing" && !matchMedia("(prefers-reduced-motion: reduce)").matches) playhead.play();
  picture.draw();
  picture.redraw();
  return race;
}
