// Keeps an experiment's result out of sight until the reader has made a prediction or skipped it, and says so.
// Without this script, everything is visible.

const SHOW_ALL = "labkit:show-all";
const PREFIX = `labkit:${location.pathname}:`;
const SKIPPED = { skipped: true };

// Browsers can refuse storage. The page then works until it's reloaded.
const memory = new Map();

function load(key) {
  if (memory.has(key)) return memory.get(key);
  try {
    return JSON.parse(localStorage.getItem(key));
  } catch {
    return null;
  }
}

function save(key, value) {
  memory.set(key, value);
  try {
    if (value === null) localStorage.removeItem(key);
    else localStorage.setItem(key, JSON.stringify(value));
  } catch (error) {
    console.debug("Could not save the answer", error);
  }
}

function element(name, properties = {}, ...children) {
  const created = Object.assign(document.createElement(name), properties);
  created.append(...children);
  return created;
}

function button(label, onclick) {
  return element("button", { type: "button", className: "lk-button", onclick }, label);
}

// Returns the blocks that follow a cell, up to the end of its section. Minor headings don't end a section.
function blocksAfter(cell) {
  const blocks = [];
  for (let start = cell; ; start = start.parentElement) {
    for (let next = start.nextElementSibling; next; next = next.nextElementSibling) {
      if (next.matches("section:not(.lk-minor)")) return blocks;
      blocks.push(next);
    }
    if (!start.parentElement.matches(".lk-minor")) return blocks;
  }
}

// Returns what would give the answer away: the first output after the question, and everything below it.
function resultsOf(question) {
  const blocks = blocksAfter(question.closest(".cell")).flatMap((block) =>
    block.matches("section") ? [...block.children] : [block],
  );
  const first = blocks.findIndex((block) => block.querySelector(".cell_output") && !block.querySelector(".lk-prediction"));
  if (first < 0) return [];
  return [blocks[first].querySelector(".cell_output"), ...blocks.slice(first + 1)];
}

function describe(results) {
  const count = (selector) => results.reduce((sum, block) => sum + block.querySelectorAll(selector).length, 0);
  const parts = [[count(".lk-film:not(details .lk-film)"), "animation"], [count(".lk-chart"), "chart"]]
    .filter(([number]) => number > 0)
    .map(([number, noun]) => `${number} ${noun}${number === 1 ? "" : "s"}`);
  const including = parts.length ? `, including ${parts.join(" and ")},` : "";
  return `The rest of this section${including} is hidden until you make your prediction.`;
}

class Prediction {
  static count = 0;

  constructor(question) {
    this.text = question.dataset.question;
    this.kind = question.dataset.kind;
    this.key = PREFIX + this.text;
    this.results = resultsOf(question);
    this.outcome = [...document.querySelectorAll(".lk-outcome")].find((card) => card.dataset.question === this.text);
    this.echo = element("p", { className: "lk-echo" });
    this.outcome?.before(this.echo);
    this.form = this.buildForm(question);
    this.notice = element(
      "div",
      { className: "lk-curtain" },
      element("span", {}, describe(this.results)),
      button("Just show me", () => this.skip()),
    );
    // The notice takes the place of the first hidden output.
    this.results[0]?.before(this.notice);
  }

  get saved() {
    return load(this.key);
  }

  buildForm(question) {
    const list = question.querySelector("ul");
    const lines = [...(list?.children ?? [])].map((item) => item.textContent);
    list?.remove();
    const form = element("form", { className: "lk-predict" });
    if (this.kind === "number") {
      form.append(element("input", { inputMode: "decimal", placeholder: "a number", ariaLabel: "Your prediction", required: true }));
    } else if (this.kind === "options") {
      form.append(this.choices("", lines));
      form.querySelector("input").required = true;
    } else {
      for (const line of lines) {
        const split = line.lastIndexOf(": ");
        form.append(this.choices(line.slice(0, split), line.slice(split + 2).split(" or ")));
      }
    }
    const actions = element("div", { className: "lk-actions" });
    // Selecting an option doesn't submit it, because the arrow keys select each option that they pass.
    actions.append(element("button", { className: "lk-button" }, "Check my prediction"));
    this.skipButton = button("Just show me", () => this.skip());
    actions.append(this.skipButton);
    form.append(actions);
    form.onsubmit = (event) => {
      event.preventDefault();
      this.submit();
    };
    question.append(form);
    return form;
  }

  choices(legend, options) {
    const name = `choice-${Prediction.count++}`;
    const group = element("fieldset", { ariaLabel: legend || this.text });
    if (legend) group.append(element("legend", {}, legend));
    for (const value of options) {
      group.append(element("label", {}, element("input", { type: "radio", name, value }), element("span", {}, value)));
    }
    return group;
  }

  // One answer for each group of radio buttons, or the number; "" where the reader has chosen nothing.
  answers() {
    if (this.kind === "number") return [this.form.querySelector("input").value.trim()];
    return [...this.form.querySelectorAll("fieldset")].map((group) => group.querySelector(":checked")?.value ?? "");
  }

  submit() {
    save(this.key, { answers: this.answers() });
    update();
  }

  skip() {
    save(this.key, SKIPPED);
    update();
  }

  render(isOpen) {
    const answers = this.saved?.answers ?? [];
    const groups = [...this.form.querySelectorAll("fieldset")];
    groups.forEach((group, index) => {
      for (const radio of group.querySelectorAll("input")) radio.checked = radio.value === answers[index];
    });
    if (this.kind === "number") this.form.querySelector("input").value = answers[0] ?? "";
    const described = answers
      .map((answer, index) => {
        const legend = groups[index]?.querySelector("legend");
        return answer && legend ? `${legend.textContent}: ${answer}` : answer;
      })
      .filter(Boolean);
    const separator = this.kind === "grid" ? "\n" : " ";
    this.echo.replaceChildren("You predicted:", separator, element("b", {}, described.join("\n")));
    this.echo.hidden = described.length === 0;
    this.notice.hidden = isOpen;
    this.skipButton.hidden = isOpen;
  }
}

const predictions = [...document.querySelectorAll(".lk-prediction")].map((question) => new Prediction(question));
const showAll = element("input", { type: "checkbox" });
const clear = button("Clear my answers", () => {
  for (const prediction of predictions) save(prediction.key, null);
  update();
});

function update() {
  showAll.checked = Boolean(load(SHOW_ALL));
  clear.hidden = !predictions.some((prediction) => prediction.saved);
  const hidden = new Set();
  for (const prediction of predictions) {
    const isOpen = showAll.checked || Boolean(prediction.saved);
    prediction.render(isOpen);
    if (!isOpen) prediction.results.forEach((block) => hidden.add(block));
  }
  for (const block of predictions.flatMap((prediction) => prediction.results)) {
    block.classList.toggle("lk-unseen", hidden.has(block));
  }
}

// A link to a hidden heading must still lead there.
function revealLinkTarget() {
  const target = document.getElementById(decodeURIComponent(location.hash.slice(1)));
  const block = target?.matches(".lk-minor") ? target.lastElementChild : target;
  if (!block?.closest(".lk-unseen")) return;
  for (const prediction of predictions) {
    if (!prediction.saved && prediction.results.some((result) => result.contains(block))) prediction.skip();
  }
  target.scrollIntoView();
}

if (predictions.length) {
  showAll.onchange = () => {
    save(SHOW_ALL, showAll.checked || null);
    update();
  };
  const label = element("label", {}, showAll, "Show all results without asking me to predict them");
  // A teacher's lesson may have no subheadings.
  const start = document.querySelector("article section > section") ?? document.querySelector("article .cell");
  start.before(element("div", { className: "lk-settings" }, label, clear));
  update();
  revealLinkTarget();
  addEventListener("hashchange", revealLinkTarget);
}
