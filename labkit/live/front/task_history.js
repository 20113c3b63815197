// Show the history of a task that is clicked, or chosen with the keyboard, on top of the picture.
import { add } from "./dom.js";

const ARROWS = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1 };

export class TaskHistory {
  #opener = null;
  #lane;

  // `lookUp(task, lane)` gets a task's number or a typed label, and has to call `show`. `focusPicture` is called if
  // the task has left the picture by the time its history is closed.
  constructor(overlay, lookUp, focusPicture) {
    this.lookUp = lookUp;
    this.focusPicture = focusPicture;
    this.element = add(overlay, "div", { class: "lk-history", role: "dialog", "aria-label": "Task history", hidden: "" });
    const tools = add(this.element, "div", { class: "lk-history-tools" });
    const label = add(add(tools, "label", {}, "Go to task "), "input", { size: 4 });
    this.closeButton = add(tools, "button", { type: "button" }, "Close");
    this.content = add(this.element, "div", { role: "status" });

    label.addEventListener("keydown", (event) => {
      if (event.key === "Enter") lookUp(label.value.trim(), this.#lane);
    });
    this.closeButton.addEventListener("click", () => this.#close());
    this.element.addEventListener("keydown", (event) => {
      if (event.key === "Escape") this.#close();
    });
  }

  // Make the tasks in this layer open their histories. In a race, `lane` is the index of their lane.
  listenTo(taskLayer, lane) {
    // Not "click": a moving task may be gone before the button is released.
    taskLayer.addEventListener("pointerdown", (event) => {
      event.preventDefault();
      this.#open(event.target, lane);
    });
    taskLayer.addEventListener("keydown", (event) => this.#onTaskKey(event, lane));
  }

  #onTaskKey(event, lane) {
    if (event.key in ARROWS) {
      const tasks = [...event.currentTarget.children].sort((a, b) => a.dataset.task - b.dataset.task);
      const next = tasks.at((tasks.indexOf(event.target) + ARROWS[event.key]) % tasks.length);
      event.target.tabIndex = -1;
      next.tabIndex = 0;
      next.focus();
    } else if ((event.key === "Enter" && !event.shiftKey) || event.key === " ") {
      this.#open(event.target, lane);
    } else {
      return;
    }
    event.preventDefault();
  }

  #open(task, lane) {
    this.#lane = lane;
    this.#opener = task;
    this.content.textContent = "Waiting for the kernel…";
    this.element.hidden = false;
    this.closeButton.focus({ preventScroll: true });
    this.lookUp(Number(task.dataset.task), lane);
  }

  #close() {
    this.element.hidden = true;
    this.#opener.focus({ preventScroll: true });
    if (document.activeElement !== this.#opener) this.focusPicture();
  }

  // The kernel has escaped every name in `markup`.
  show(markup) {
    this.content.innerHTML = markup;
  }
}
