// Make the ipywidgets in a question's box work with a keyboard and a screen reader. The first widget is the title.

function focusCell(box) {
  box.closest(".jp-Cell")?.focus({ preventScroll: true });
}

function keydown(event) {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  const field = event.target, notebook = field.closest(".jp-Notebook");
  if (event.key.length === 1 || event.key.startsWith("Arrow")) {
    // JupyterLab would select another cell, or turn this one into text for an "m". The control still gets the key.
    event.stopPropagation();
  } else if (event.key === "Escape") {
    focusCell(event.currentTarget);
  } else if (notebook && field.matches("input[type=text]") && event.shiftKey && event.key === "Enter") {
    // JupyterLab doesn't see Shift+Enter in a text field.
    event.preventDefault();
    event.stopPropagation();
    field.blur();  // sends the answer
    notebook.focus();
    const again = new KeyboardEvent("keydown", { key: "Enter", code: "Enter", shiftKey: true, bubbles: true });
    Object.defineProperty(again, "keyCode", { get: () => 13 });
    notebook.dispatchEvent(again);
  }
}

/** Group the controls under the title, and make the feedback a live region. ipywidgets has no options for either. */
function addRoles(box, id) {
  if (!box.firstElementChild) return;  // its output has been cleared
  const radios = box.querySelector(".widget-radio-box");
  const group = radios ?? box;
  box.firstElementChild.id = id;
  group.setAttribute("role", radios ? "radiogroup" : "group");
  group.setAttribute("aria-labelledby", id);
  for (const radio of box.querySelectorAll("input[type=radio]")) radio.name = id;
  box.querySelector(".labkit-feedback")?.setAttribute("role", "status");
}

/** Return a function that moves the focus to the nearest usable place if its control was disabled or replaced. */
function trackFocus(box) {
  let control = null;
  box.addEventListener("focusin", (event) => (control = event.target));
  box.addEventListener("focusout", (event) => {
    if (event.relatedTarget) control = null;
  });
  return () => {
    if (!control || (control.isConnected && !control.disabled)) return;
    if (![control, document.body].includes(document.activeElement)) return;
    const chosen = box.querySelector("input:checked:enabled");
    if (chosen) chosen.focus({ preventScroll: true });
    else focusCell(box);
  };
}

function enhance(box) {
  const id = `labkit-question-${Math.random().toString(36).slice(2)}`;
  const restoreFocus = trackFocus(box);
  box.addEventListener("keydown", keydown, true);
  addRoles(box, id);
  // ipywidgets replaces the radio buttons whenever the kernel updates them.
  new MutationObserver(() => {
    addRoles(box, id);
    restoreFocus();
  }).observe(box, { childList: true, subtree: true, attributeFilter: ["disabled"] });
}

export default {
  render({ el }) {
    el.style.display = "none";
    requestAnimationFrame(() => {
      const box = el.closest(".widget-vbox");
      if (box) enhance(box);
    });
  },
};
