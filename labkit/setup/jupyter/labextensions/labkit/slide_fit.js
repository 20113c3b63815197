// Scale each slide so that it fills the screen and, if possible, fits on it. The browser's zoom applies on top of that.
import { browserZoom } from "./browser_zoom.js";
import { scrollerOf } from "./scrolling.js";
import { asksForPicture, dropPicture } from "./slide_layout.js";

const DESIGN_WIDTH = 1280; // pixels of the screen that slides.css is written for
const DESIGN_HEIGHT = 720;
const MIN_SCALE = 0.7; // smaller text is unreadable in a classroom, so a taller slide scrolls instead
const SCALE_STEP = 0.02;
const ZOOMED_IN = "labkit-zoomed-in"; // the class of a slide that wraps at the screen's edge

/** Keep the notebook's current slide fitted. Returns `refit()`, to call for a new slide, and `stop()`. */
export function fitSlides(notebook) {
  const scroller = scrollerOf(notebook);
  const slide = notebook.node.querySelector(".jp-WindowedPanel-viewport");
  let scale = 1;
  let frame = 0;

  function apply() {
    const screenScale = browserZoom() * Math.min(innerWidth / DESIGN_WIDTH, innerHeight / DESIGN_HEIGHT);
    document.body.style.setProperty("--labkit-slide-zoom", scale * screenScale);
    slide.classList.toggle(ZOOMED_IN, browserZoom() > 1);
  }

  /** Return how many times the slide would fit on the screen without the browser's zoom, which fitting must not undo. */
  function measureRoom() {
    const { scrollTop, clientHeight } = scroller;
    slide.classList.remove(ZOOMED_IN);
    const { height } = slide.getBoundingClientRect();
    apply();
    scroller.scrollTop = scrollTop;
    return (clientHeight + innerHeight * (browserZoom() - 1)) / height;
  }

  // A slide only ever shrinks while it is shown, so a picture that changes its height doesn't make it pulse.
  function shrink() {
    if (!notebook.node.matches(".jp-Deck *")) return; // the other slides aren't hidden yet
    const room = measureRoom();
    if (room >= 1) return;
    // A lecture gives up a repeated picture before it gives up its large type, unless the slide asks for the picture.
    const mustDrop = scale === MIN_SCALE || (notebook.hasClass("labkit-lecture") && !asksForPicture(notebook));
    if (mustDrop && dropPicture(notebook)) {
      refit();
    } else {
      scale = Math.max(MIN_SCALE, Math.min(scale * room, scale - SCALE_STEP));
      apply();
    }
  }

  function refit() {
    scale = 1;
    apply();
    shrink();
  }

  const sizes = new ResizeObserver(() => {
    cancelAnimationFrame(frame);
    frame = requestAnimationFrame(shrink);
  });
  sizes.observe(slide);
  window.addEventListener("resize", refit);
  refit();
  return {
    refit,
    stop() {
      sizes.disconnect();
      cancelAnimationFrame(frame);
      window.removeEventListener("resize", refit);
    },
  };
}
