// The hands-on panel's toolbar, as the front end of an anywidget. It also tells the kernel whether anyone is looking.
import { add, setAttribute } from "./dom.js";
import { claimKeys } from "./keys.js";

const HEARTBEAT_INTERVAL = 15000;  // ms
const STEPS = { ArrowDown: 1, ArrowUp: -1 };

// Make the up and down arrows go around from the toolbar through the workers' Kill buttons, since
// a task is over before Tab gets there. Slides leave these two keys to a control. Returns a function that undoes it.
function linkToWorkers(toolbar) {
  let origin = toolbar.querySelector("button");
  const onKey = (event) => {
    const { key, target } = event;
    const panel = toolbar.closest(".lkh");
    const hasModifier = event.shiftKey || event.ctrlKey || event.altKey || event.metaKey;
    if (!(key in STEPS) || hasModifier || !panel?.contains(target)) return;
    if (toolbar.contains(target)) origin = target;
    const stops = [origin, ...panel.querySelectorAll(".lk-kill")];
    let next;
    if (stops.includes(target)) {
      next = stops.at((stops.indexOf(target) + STEPS[key]) % stops.length);
    } else if (target.matches(".lk-picture")) {
      // The picture has the focus after a worker's button has disappeared.
      next = key === "ArrowDown" ? stops[1] ?? origin : origin;
    } else {
      return;
    }
    event.preventDefault();
    next.focus();
  };
  addEventListener("keydown", onKey, true);
  return () => removeEventListener("keydown", onKey, true);
}

function render({ model, el }) {
  const view = Math.random().toString(36).slice(2);
  const send = (action, value = "") => model.send({ action, value, view });
  const root = add(el, "div", { class: "lkh-toolbar" });
  const buttons = new Map();
  el.classList.add("lkh-host");
  const { questions } = JSON.parse(model.get("state"));
  if (questions.length) {
    const box = add(el, "div", { class: "lkh-questions" });
    add(box, "b", {}, "Questions to try");
    const list = add(box, "ol");
    for (const question of questions) add(list, "li", {}, question);
  }

  const hintId = `lkh-keys-${view}`;
  // The buttons are created once, so that they keep the focus. Only their state changes.
  for (const groups of JSON.parse(model.get("state")).rows) {
    const row = add(root, "div", { class: "lkh-row" });
    for (const { label, look = "", buttons: members } of groups) {
      const group = add(row, "div", { class: `lkh-group ${look}`, role: "group", "aria-label": label || "Actions" });
      if (label) add(group, "span", {}, label);
      for (const { label: text, action, value } of members) {
        const button = add(group, "button", { type: "button" }, text);
        if (look === "primary") button.setAttribute("aria-describedby", hintId);
        button.addEventListener("click", () => send(action, value));
        buttons.set(`${action} ${value}`, button);
      }
    }
  }

  add(root, "div", { class: "lkh-keys", id: hintId }, "Press ↓ to go to Kill");

  function show() {
    const { rows, on } = JSON.parse(model.get("state"));
    root.classList.toggle("off", !on);
    for (const { action, value, hint, available, pressed } of rows.flat().flatMap((group) => group.buttons)) {
      const button = buttons.get(`${action} ${value}`);
      setAttribute(button, "title", hint);
      // It can still be clicked, and the picture then says why nothing happens.
      setAttribute(button, "aria-disabled", String(!available));
      if (pressed !== undefined) setAttribute(button, "aria-pressed", String(pressed));
    }
  }

  model.on("change:state", show);
  show();
  const releaseKeys = claimKeys(root);
  const unlink = linkToWorkers(root);
  const heartbeat = setInterval(() => send("here"), HEARTBEAT_INTERVAL);
  const leave = () => send("gone");
  addEventListener("pagehide", leave);
  send("here");
  return () => {
    clearInterval(heartbeat);
    removeEventListener("pagehide", leave);
    releaseKeys();
    unlink();
    leave();
  };
}

export default { render };
