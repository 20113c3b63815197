// Track how far the browser has zoomed since this tab was opened.
// No browser reports its zoom, and devicePixelRatio is the same at 200% as on a HiDPI screen.

const KEY = "labkit-zoom";
const ROUNDING = 0.01; // the relative error of sizes that are rounded to whole pixels
const IS_FIREFOX = "mozInnerScreenX" in window;

const measureWindow = () => ({ innerWidth, innerHeight, outerWidth, devicePixelRatio });
const isClose = (a, b) => Math.abs(a / b - 1) < ROUNDING;

let zoom = Number(sessionStorage.getItem(KEY)) || 1;
let before = measureWindow();

/** Return the zoom as a factor, such as 1.5 for 150%. */
export function browserZoom() {
  // Zooming changes the page's width and height by the same factor, while the window stays as it is.
  const factor = before.innerWidth / innerWidth;
  let isSameWindow = isClose(outerWidth, before.outerWidth);
  // Firefox measures the window in zoomed pixels, too.
  if (IS_FIREFOX) isSameWindow = isClose(devicePixelRatio / before.devicePixelRatio, factor);
  // Dragging the window's corner changes its size in steps that are too small for a zoom.
  const isZoomStep = Math.abs(factor - 1) > 3 * ROUNDING;
  if (isSameWindow && isZoomStep && isClose(before.innerHeight / innerHeight, factor)) {
    zoom *= factor;
    if (isClose(zoom, 1)) zoom = 1;
    sessionStorage.setItem(KEY, zoom);
  }
  before = measureWindow();
  return zoom;
}

window.addEventListener("resize", browserZoom);
