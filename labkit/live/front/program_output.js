// Show what each program had printed by the current scene: its last lines, or more of them on request.
import { add, setAttribute, setText } from "./dom.js";

const FOLDED_LINES = 3;
const EXPANDED_LINES = 200;

function counted(count, noun) {
  return `${count.toLocaleString("en-US")} ${noun}${count === 1 ? "" : "s"}`;
}

// A scene has only a program's latest lines. Return them after the earlier ones that any of the `scenes` has.
function transcript(printed, scenes) {
  const known = new Map();
  const records = scenes.flatMap((scene) => scene.output ?? []).filter(({ pid }) => pid === printed.pid);
  const end = printed.before + printed.lines.length;
  for (const { before, lines } of [...records, printed]) {
    lines.forEach((line, index) => known.set(before + index, line));
  }
  const rows = [];
  let next = 0;
  for (let number = Math.max(0, end - EXPANDED_LINES); number <= end; number++) {
    if (number < end && !known.has(number)) continue;
    if (number > next) rows.push({ text: `${counted(number - next, "line")} left out`, look: "lk-gap" });
    if (number < end) rows.push({ text: known.get(number) });
    next = number + 1;
  }
  return rows;
}

export class ProgramOutput {
  #expanded = false;
  #scene = null;

  // `changed` is called when the user expands or collapses the output.
  constructor(parent, changed) {
    this.element = add(parent, "div", { class: "lk-output", hidden: "" });
    this.sheet = add(this.element, "div", { class: "lk-sheet" });
    this.panes = add(this.sheet, "div", { class: "lk-panes" });
    const side = add(this.sheet, "div", { class: "lk-output-tools" });
    this.toggle = add(side, "button", { type: "button", title: "Show more or less of the programs' output" });
    this.more = add(side, "div");
    this.toggle.addEventListener("click", () => {
      this.#expanded = !this.#expanded;
      this.#scene = null;
      changed();
    });
  }

  show(scene, scenes) {
    if (scene === this.#scene) return;
    this.#scene = scene;
    // It keeps its room throughout a replay, so that the scrubber doesn't move.
    this.element.hidden = !scenes.some(({ output }) => output?.length);
    const { output = [], morePrograms = 0 } = scene;
    this.sheet.hidden = !output.length;
    while (this.panes.children.length > output.length) this.panes.lastChild.remove();
    const panes = output.map((_, index) => this.panes.children[index] ?? this.#addPane());
    const atEnd = panes.map(({ lastChild: text }) => text.scrollTop + text.clientHeight >= text.scrollHeight - 4);
    this.sheet.classList.toggle("expanded", this.#expanded);
    setText(this.toggle, this.#expanded ? "Collapse" : "Expand");
    setAttribute(this.toggle, "aria-expanded", String(this.#expanded));
    setText(this.more, morePrograms ? `${counted(morePrograms, "program")} not shown` : "");
    panes.forEach((pane, index) => {
      this.#fill(pane, output[index], scenes);
      if (atEnd[index]) pane.lastChild.scrollTop = pane.lastChild.scrollHeight;
    });
  }

  #addPane() {
    const pane = add(this.panes, "div", { class: "lk-pane" });
    const header = add(pane, "div", { class: "lk-pane-header" });
    add(header, "b");
    add(header, "span");
    add(pane, "div", { class: "lk-printed", role: "group" });
    return pane;
  }

  #fill({ firstChild: header, lastChild: text }, printed, scenes) {
    const total = printed.before + printed.lines.length;
    const rows = this.#expanded ? transcript(printed, scenes) : printed.lines.slice(-FOLDED_LINES).map((line) => ({ text: line }));
    let note = total ? `printed ${counted(total, "line")}` : "has printed nothing";
    if (!this.#expanded && rows.length < total) note = `output, last ${rows.length} of ${counted(total, "line")}`;
    setText(header.firstChild, printed.name);
    setText(header.lastChild, note);
    setAttribute(text, "aria-label", `Output of ${printed.name}`);
    setAttribute(text, "tabindex", this.#expanded ? "0" : "-1");
    while (text.children.length > rows.length) text.lastChild.remove();
    rows.forEach((row, index) => {
      const line = text.children[index] ?? add(text, "div");
      setText(line, row.text);
      setAttribute(line, "class", row.look ?? "");
    });
  }
}
