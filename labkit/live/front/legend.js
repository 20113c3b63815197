// Say which color belongs to which class of tasks, or to which customer.
import { add } from "./dom.js";

export class Legend {
  #shown = "[]";

  constructor(parent) {
    this.element = add(parent, "div", { class: "lk-legend", role: "list", "aria-label": "Task colors", hidden: "" });
  }

  // Show the names of the groups, in the order of their colors. Returns whether they have changed.
  show(names) {
    const key = JSON.stringify(names);
    if (key === this.#shown) return false;
    this.#shown = key;
    this.element.hidden = !names.length;
    this.element.replaceChildren();
    names.forEach((name, index) => add(this.element, "span", { class: `group-${index + 1}`, role: "listitem", title: name }, name));
    return true;
  }
}
