// The parts of a "Try it" panel, as the front end of the anywidgets in panels/parts.py.
//
// A control that can't be used is marked with aria-disabled, because a disabled one would lose the focus.
import { add, setAttribute, setText } from "./dom.js";
import { claimKeys } from "./keys.js";

// Each function below creates a part, and returns the function that shows its current state.

function slider(model, el) {
  const label = add(el, "label", { class: "lkt-slider" });
  add(label, "b", {}, model.get("label"));
  const readout = add(label, "span", { "aria-hidden": "true" });
  const options = model.get("options");
  // The input counts positions, but a screen reader must get the options' own numbers. One like "not set" comes last.
  const numbers = options.map((option) => parseInt(option));
  if (Number.isNaN(numbers.at(-1))) numbers.splice(-1, 1, numbers.at(-2) + 1);
  const range = { "aria-valuemin": numbers[0], "aria-valuemax": numbers.at(-1) };
  const input = add(label, "input", { type: "range", min: 0, max: options.length - 1, ...range });
  const show = () => {
    const index = options.indexOf(model.get("value"));
    input.value = index;
    setText(readout, options[index]);
    setAttribute(input, "aria-valuenow", String(numbers[index]));
    setAttribute(input, "aria-valuetext", model.get("spoken")[index]);
    setAttribute(input, "aria-disabled", String(model.get("disabled")));
  };
  input.addEventListener("input", () => choose(model, options[input.value], show));
  return show;
}

function choice(model, el) {
  const group = add(el, "fieldset", { class: "lkt-choice" });
  add(group, "legend", {}, model.get("label"));
  // A panel can be on the page twice, and each copy needs its own group.
  const name = Math.random().toString(36).slice(2);
  for (const value of model.get("options")) {
    const label = add(group, "label");
    add(label, "input", { type: "radio", name, value });
    add(label, "span", {}, value);
  }
  const show = () => {
    for (const input of group.elements) {
      input.checked = input.value === model.get("value");
      setAttribute(input, "aria-disabled", String(model.get("disabled")));
    }
  };
  group.addEventListener("input", ({ target }) => choose(model, target.value, show));
  return show;
}

// Tell the kernel about a new value, or undo the change if the control is disabled.
function choose(model, value, show) {
  if (model.get("disabled")) {
    show();
  } else {
    model.set("value", value);
    model.save_changes();
    // ipywidgets may hold that change back, but not a message, which therefore arrives before a click on Run.
    model.send({ value });
  }
}

function button(model, el) {
  const element = add(el, "button", { type: "button" });
  add(element, "span", { "aria-hidden": "true" }, `${model.get("symbol")} `);
  element.append(model.get("label"));
  // The kernel ignores a click that doesn't apply.
  element.addEventListener("click", () => model.send({}));
  return () => setAttribute(element, "aria-disabled", String(model.get("disabled")));
}

// Screen readers only announce changes inside an element that was already on the page.
function status(model, el) {
  const element = add(el, "div", { role: "status" });
  return () => { element.innerHTML = model.get("value"); };
}

function scroller(model, el) {
  const element = add(el, "div", { class: "widget-html-content", role: "group", "aria-label": model.get("label") });
  return () => {
    const hadFocus = element.contains(document.activeElement);
    element.innerHTML = model.get("value");
    element.tabIndex = element.hasChildNodes() ? 0 : -1;
    if (hadFocus) element.focus({ preventScroll: true });
  };
}

function render({ model, el }) {
  const show = { slider, choice, button, status, scroller }[model.get("kind")](model, el);
  model.on("change:value", show);
  model.on("change:disabled", show);
  show();
  return claimKeys(el);
}

export default { render };
