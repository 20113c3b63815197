// Keep parts of a notebook on screen while they change size, until the user takes over.

const MARGIN = 6; // pixels kept free above and below a part
const MODIFIERS = ["Shift", "Control", "Alt", "Meta"];

let stopCurrent = null;

export function scrollerOf(notebook) {
  return notebook.node.querySelector(".jp-WindowedPanel-outer");
}

export function inputOf(cell) {
  return cell?.node.querySelector(".jp-Cell-inputWrapper");
}

export function outputOf(cell) {
  return cell?.node.querySelector(".jp-Cell-outputWrapper");
}

export function isOnScreen(notebook, part) {
  if (!part) return false;
  const screen = scrollerOf(notebook).getBoundingClientRect();
  const box = part.getBoundingClientRect();
  return box.top >= screen.top - 1 && box.bottom <= screen.bottom + 1;
}

function clamp(value, low, high) {
  return Math.min(Math.max(value, low), high);
}

/**
 * Scroll as little as possible to show the parts, which are elements in order of importance.
 *
 * Each part gets the room that the ones before it leave. A part that is taller than the screen shows its top.
 * The element `spoiler` stays below the screen if the parts allow it.
 */
function reveal(notebook, parts, spoiler) {
  const scroller = scrollerOf(notebook);
  const screen = scroller.getBoundingClientRect();
  // The range of scroll distances that suits all parts so far.
  let low = -Infinity;
  let high = Infinity;
  for (const part of parts) {
    const box = part?.getBoundingClientRect();
    if (!box?.height) continue;
    const margin = clamp((screen.height - box.height) / 2, 0, MARGIN);
    const toTop = box.top - margin - screen.top;
    const toBottom = Math.min(box.bottom + margin - screen.bottom, toTop);
    [low, high] = [clamp(toBottom, low, high), clamp(toTop, low, high)];
  }
  if (spoiler?.offsetHeight) high = clamp(spoiler.getBoundingClientRect().top - screen.bottom, low, high);
  scroller.scrollTop += clamp(0, low, high);
}

export function stopFollowing() {
  stopCurrent?.();
  stopCurrent = null;
}

/**
 * Keep the elements that `parts()` returns on screen, and any `spoiler` off it, until the user scrolls, clicks or types.
 *
 * Returns a function that reveals them again, for when `parts()` changes although no size does.
 */
export function follow(notebook, parts, spoiler) {
  stopFollowing();
  // In this mode, which a user can choose, a cell that is far off the screen isn't laid out and can't be measured.
  if (notebook.notebookConfig.windowingMode === "full" && !notebook.activeCell?.inViewport) {
    notebook.scrollToItem(notebook.activeCellIndex).catch(() => {});
  }
  const listeners = new AbortController();
  function update() {
    if (!listeners.signal.aborted && !notebook.isDisposed && notebook.isVisible) reveal(notebook, parts(), spoiler);
  }
  const sizes = new ResizeObserver(update);
  for (const node of [scrollerOf(notebook), ...notebook.widgets.map((cell) => cell.node)]) sizes.observe(node);

  // JupyterLab would center the next cell, which is what pushes results off the screen.
  notebook.scrollToItem = async () => {};

  function takeOver(event) {
    if (!MODIFIERS.includes(event.key)) stopFollowing();
  }
  for (const type of ["wheel", "touchmove", "pointerdown", "keydown"]) {
    window.addEventListener(type, takeOver, { capture: true, passive: true, signal: listeners.signal });
  }
  stopCurrent = () => {
    listeners.abort();
    sizes.disconnect();
    delete notebook.scrollToItem;
  };
  return update;
}
