// Tell screen readers about results that appear away from the focus, such as an exercise's feedback.

const ANNOUNCE = "labkit_announce"; // labkit/lesson/cards.py puts this key into the metadata of its outputs

// A live region is only read out if it was on the page before its text changed.
const region = document.createElement("div");
region.className = "labkit-announcement";
region.setAttribute("role", "status");
region.style = "position: fixed; top: 0; width: 1px; height: 1px; overflow: hidden; clip-path: inset(50%)";
document.body.append(region);

export function announce(text) {
  region.textContent = text;
}

/** Announce the verdicts among the outputs of a cell that has just run. */
export function announceVerdicts(cell) {
  const outputs = cell.model?.outputs?.toJSON() ?? [];
  const verdicts = outputs.filter((output) => output.metadata?.[ANNOUNCE]);
  if (verdicts.length) announce(verdicts.map((output) => output.data["text/plain"]).join("\n"));
}
