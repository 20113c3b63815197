// Keep JupyterLab and slide shows from taking the keys that a component needs. Shift+Enter still runs the next cell.

const OWN_KEYS = ["Enter", " ", "Escape", "Home", "End", "ArrowLeft", "ArrowRight", "ArrowUp", "ArrowDown"];

function isOwnKey(event) {
  return !event.shiftKey && !event.ctrlKey && (OWN_KEYS.includes(event.key) || event.target.matches("input"));
}

// Returns a function that releases the keys again.
export function claimKeys(root) {
  const claim = (event) => {
    if (!root.isConnected) return;
    const claimed = root.contains(event.target) && isOwnKey(event);
    if (claimed) root.setAttribute("data-lm-suppress-shortcuts", "true");
    else root.removeAttribute("data-lm-suppress-shortcuts");
  };
  addEventListener("keydown", claim, true);
  root.addEventListener("keydown", (event) => {
    if (isOwnKey(event)) event.stopPropagation();
  });
  return () => removeEventListener("keydown", claim, true);
}
