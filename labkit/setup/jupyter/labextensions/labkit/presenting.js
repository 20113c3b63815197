// The keys, the mouse and the bottom bar of a presentation. No key changes the notebook unless the presenter edits.
import { catchUpAfterRestarts } from "./catching_up.js";
import { currentLesson, isPresenting } from "./lessons.js";
import { follow, inputOf } from "./scrolling.js";
import { slideEditsOf } from "./slide_edits.js";
import { markSavedOutputs, resumeAfterReloads } from "./slide_memory.js";
import { SlideShow } from "./slide_show.js";

const TEXT_FIELDS = "input[type=text], input[type=number], textarea, select";
const SLIDERS = "input[type=range], [role=slider]";
const CONTROLS = "a, button, input, select, summary, textarea, [tabindex]";

let show = null;
let hasPresented = false;

function keyName(event) {
  const modifier = event.ctrlKey || event.metaKey ? "Ctrl+" : event.shiftKey ? "Shift+" : "";
  return modifier + (event.key === " " ? "Space" : event.key);
}

/** Return true if the focus is on something that needs this key, such as a field for a number. */
function belongsToControl({ target, key }) {
  if (key === "Enter" && target.matches("a, button, summary")) return true;
  if (!target.closest(".jp-OutputArea-output") || !target.matches(CONTROLS)) return false;
  if (target.matches(TEXT_FIELDS)) return key !== "Escape";
  if (target.matches(SLIDERS)) return key.startsWith("Arrow") || key === "Home";
  return ["Enter", "ArrowUp", "ArrowDown"].includes(key);
}

/** Return what a key does in the slides, or undefined to leave it to JupyterLab and the browser. */
function actionFor(event, commands) {
  const key = keyName(event);
  const step = () => show.step();
  const back = () => show.back();
  const nothing = () => {};
  // A remote's buttons work wherever the focus is. Its "play" button sends F5, which would reload the page.
  const remote = { PageDown: step, PageUp: back, F5: nothing, "Shift+F5": nothing };
  if (key in remote) return remote[key];
  if (show.isEditing) {
    const cell = show.notebook.activeCell;
    const run = () => show.run(cell);
    return { "Shift+Enter": run, "Ctrl+Enter": run, Escape: () => show.select(cell) }[key];
  }
  if (key === "Shift+Enter") return step;
  if (key === "Ctrl+Enter") return () => show.rerun();
  if (belongsToControl(event)) return undefined;
  const action = {
    Space: step,
    ArrowDown: step,
    "Shift+Space": back,
    ArrowUp: back,
    ArrowLeft: back,
    ArrowRight: () => show.move(1),
    Home: () => show.startOver(),
    e: () => show.edit(),
    i: () => commands.execute("notebook:interrupt-kernel"),
    Escape: () => commands.execute("deck:stop"),
  }[key];
  // JupyterLab's one-letter shortcuts add, delete and convert cells, and a remote's "blank screen" button sends "b".
  const isShortcut = event.key.length === 1 || event.key === "Enter";
  return action ?? (isShortcut && !event.ctrlKey && !event.metaKey ? nothing : undefined);
}

/** Let a remote close a notice that has only one button, such as the one about a crashed kernel. */
function closeNotice(event) {
  const buttons = document.querySelectorAll(".jp-Dialog-footer button");
  if (show && event.key === "PageDown" && buttons.length === 1) buttons[0].click();
}

function onKey(app, event) {
  if (event.target.closest(".jp-Dialog")) closeNotice(event);
  if (event.target.closest("dialog, .jp-Dialog, .lm-Menu, .lm-CommandPalette, .jp-DocumentSearch-overlay")) return;
  let action;
  if (event.altKey && !event.ctrlKey && event.code === "KeyP" && currentLesson(app)) {
    action = () => app.commands.execute("deck:toggle");
  } else if (show) {
    action = event.altKey ? undefined : actionFor(event, app.commands);
  } else if (event.key === "F5" && hasPresented && currentLesson(app)) {
    action = () => app.commands.execute("deck:start");
  }
  if (action) {
    event.preventDefault();
    event.stopImmediatePropagation(); // the live picture listens for keys on the window, too
    action();
  }
}

function onDoubleClick(event) {
  const cell = show?.cells.find((candidate) => inputOf(candidate)?.contains(event.target));
  if (!cell || show.isEditing) return;
  event.stopPropagation(); // JupyterLab would turn a text back into its Markdown source
  show.edit(cell);
}

/** Add the bar below the slides, and return the element for its status line. */
function addBar(commands) {
  const bar = document.createElement("div");
  bar.className = "labkit-slide-bar";
  const status = bar.appendChild(document.createElement("span"));
  status.setAttribute("role", "status");
  const buttons = {
    Back: () => show?.back(),
    Next: () => show?.step(),
    "Start over": () => show?.startOver(),
    Exit: () => commands.execute("deck:stop"),
  };
  for (const [textContent, onclick] of Object.entries(buttons)) {
    bar.append(Object.assign(document.createElement("button"), { textContent, onclick }));
  }
  document.body.append(bar);
  return status;
}

export function addPresenting(app) {
  for (const name of ["slides.css", "large_type.css", "voting.css"]) {
    const href = new URL(name, import.meta.url);
    document.head.append(Object.assign(document.createElement("link"), { rel: "stylesheet", href }));
  }
  resumeAfterReloads(app.commands);
  const status = addBar(app.commands);
  function showStatus() {
    const text = show && !show.notebook.isDisposed ? show.status : "";
    // A screen reader would repeat a text that is written again.
    if (status.textContent !== text) status.textContent = text;
  }

  async function update() {
    if (currentLesson(app)) {
      const panel = app.shell.currentWidget;
      await Promise.all([markSavedOutputs(panel), panel.context.ready]);
      slideEditsOf(app, panel);
      catchUpAfterRestarts(panel);
    }
    const notebook = isPresenting() ? currentLesson(app) : null;
    if (notebook === (show?.notebook ?? null)) return;
    const previous = show?.notebook;
    show?.close();
    show = notebook && new SlideShow(app.commands, notebook, slideEditsOf(app, notebook.parent), showStatus);
    hasPresented = true;
    showStatus();
    if (!show && previous === currentLesson(app)) follow(previous, () => [previous.activeCell.node]);
  }
  new MutationObserver(update).observe(document.body, { attributeFilter: ["data-jp-deck-mode"] });
  app.shell.currentChanged.connect(update);
  update();

  window.addEventListener("keydown", (event) => onKey(app, event), true);
  window.addEventListener("dblclick", onDoubleClick, true);
}
