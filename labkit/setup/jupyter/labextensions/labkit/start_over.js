// Ask the presenter before the slides start over, in a dialog that doesn't end the browser's full-screen mode.

const CONFIRMED = "confirmed";

function append(parent, tag, properties) {
  return parent.appendChild(Object.assign(document.createElement(tag), properties));
}

/** Resolve to true if the presenter confirms. `whereabouts` says where the edits on the slides are kept, or is "". */
export function confirmStartOver(whereabouts) {
  const dialog = append(document.body, "dialog", { className: "labkit-start-over" });
  dialog.setAttribute("aria-label", "Start over");
  const form = append(dialog, "form", { method: "dialog" });
  append(form, "h2", { textContent: "Start over?" });
  append(form, "p", { textContent: "This clears the outputs and the votes, and returns to the first slide." });
  if (whereabouts) append(form, "p", { textContent: `It also undoes what you edited on the slides. ${whereabouts}.` });
  // Cancel has the focus, so that a stray press of Space can't clear anything.
  append(form, "button", { textContent: "Cancel", autofocus: true });
  append(form, "button", { textContent: "Start over", value: CONFIRMED });
  dialog.showModal();
  return new Promise((resolve) => {
    dialog.onclose = () => {
      dialog.remove();
      resolve(dialog.returnValue === CONFIRMED);
    };
  });
}
