// The buttons that inject faults. If Kill is the only fault, each worker's card has its own button; otherwise they
// are in a menu, unless the state asks for them `onCards`.
import { add, setStyle, setText } from "./dom.js";
import { rectangleCss } from "./stage.js";

const ANSWER_TIMEOUT = 1500;  // ms without an answer from the kernel after which the user is told why
const NOTICE_TIME = 4000;     // ms
const BUTTON_GAP = 3;         // px

export class FaultButtons {
  #state = {};
  #shown = null;  // the layout that the buttons were placed for
  #onCards = new Map();
  #timer = 0;

  constructor({ stage, bar, overlay }, press) {
    this.press = press;
    this.layer = add(stage, "div");
    this.toggle = add(bar, "button", { type: "button", "aria-expanded": false, hidden: "" }, "Inject a fault");
    this.menu = add(overlay, "div", { class: "lk-faults", role: "group", "aria-label": "Faults", hidden: "" });
    this.target = add(this.menu, "select", { "aria-label": "Target" });
    this.buttons = add(this.menu, "span");
    this.notice = add(overlay, "div", { class: "lk-notice", role: "status" });
    this.toggle.addEventListener("click", () => this.#open(this.menu.hidden));
    this.menu.addEventListener("keydown", (event) => {
      if (event.key !== "Escape") return;
      this.#open(false);
      this.toggle.focus();
    });
    this.target.addEventListener("change", () => this.#enable());
  }

  #open(open) {
    this.menu.hidden = !open;
    this.toggle.setAttribute("aria-expanded", open);
    if (open) this.target.focus();
  }

  #inject(fault, target) {
    this.press(fault, target);
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#notify("The kernel is busy. The fault will be injected when the current cell finishes."), ANSWER_TIMEOUT);
  }

  #notify(text) {
    clearTimeout(this.#timer);
    setText(this.notice, text);
    this.#timer = setTimeout(() => setText(this.notice, ""), NOTICE_TIME);
  }

  #enable() {
    const possible = this.#state.targets?.find(([name]) => name === this.target.value)?.[2] ?? [];
    for (const button of this.buttons.children) button.disabled = !possible.includes(button.dataset.fault);
  }

  // `state` has the `faults` on offer, their possible `targets`, and the `result` of the last one.
  update(state) {
    const { faults = [], targets = [], result = "" } = state;
    if (result !== (this.#state.result ?? "")) this.#notify(result.replace(/^\d+\. /, ""));
    if (JSON.stringify(faults) !== JSON.stringify(this.#state.faults ?? [])) {
      this.buttons.replaceChildren();
      for (const [fault, label, title] of faults) {
        const button = add(this.buttons, "button", { type: "button", title, "data-fault": fault }, label);
        button.addEventListener("click", () => {
          this.#inject(fault, this.target.value);
          // The menu would hide the effect.
          this.#open(false);
          this.toggle.focus();
        });
      }
    }
    if (JSON.stringify(targets) !== JSON.stringify(this.#state.targets ?? [])) {
      const chosen = this.target.value;
      this.target.replaceChildren(...targets.map(([name, label]) => new Option(label, name, false, name === chosen)));
    }
    this.#state = state;
    this.#shown = null;
    this.#enable();
  }

  // Show the buttons for this layout; with none (the user is looking at the past), hide them. A race's layout has no
  // routes, because a fault hits all of its lanes.
  show(layout) {
    if (layout && layout === this.#shown) return;
    this.#shown = layout;
    const { faults = [], targets = [] } = layout ? this.#state : {};
    const routes = [...(layout?.routes ?? [])];
    const belongOnCards = this.#state.onCards || (faults.length === 1 && faults[0][0] === "kill");
    const onCards = layout?.routes !== undefined && belongOnCards && routes.every(([, route]) => route.button);
    const usable = new Map(targets.filter(([, , possible]) => possible.length).map(([name, , possible]) => [name, possible]));
    this.toggle.hidden = onCards || !usable.size;
    if (this.toggle.hidden) this.#open(false);

    const wanted = new Map();
    for (const [name, route] of onCards ? routes : []) {
      faults.forEach(([fault, label, title], index) => {
        const x = route.button.x - (faults.length - 1 - index) * (route.button.w + BUTTON_GAP);
        if (usable.get(name)?.includes(fault)) wanted.set(`${fault} ${name}`, { name, fault, label, title, place: { ...route.button, x } });
      });
    }
    this.layer.parentNode.classList.toggle("has-buttons", wanted.size > 0);
    this.layer.parentNode.classList.toggle("two-buttons", faults.length === 2);
    for (const [key, button] of this.#onCards) {
      if (wanted.has(key)) continue;
      button.remove();
      this.#onCards.delete(key);
    }
    for (const [key, { name, fault, label, title, place }] of wanted) {
      if (!this.#onCards.has(key)) {
        const attributes = { type: "button", class: fault === "kill" ? "lk-kill" : "lk-stop", title, "aria-label": `${label} ${name}` };
        const button = add(this.layer, "button", attributes, label);
        button.addEventListener("click", () => this.#inject(fault, name));
        this.#onCards.set(key, button);
      }
      setStyle(this.#onCards.get(key), rectangleCss(place));
    }
    this.#sortAsShown(wanted);
  }

  // Make the keyboard's order match the picture, where a worker that comes back is in its old place.
  #sortAsShown(wanted) {
    const { activeElement } = document;
    const buttons = [...wanted.keys()].map((key) => this.#onCards.get(key));
    if (buttons.every((button, index) => button === this.layer.children[index])) return;
    this.layer.append(...buttons);
    if (buttons.includes(activeElement)) activeElement.focus({ preventScroll: true });
  }
}
