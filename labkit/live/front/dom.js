// Small helpers for elements. Names from a run only ever reach the page through textContent.

export function add(parent, tag, attributes = {}, text = "") {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.textContent = text;
  return parent.appendChild(element);
}

// The setters skip values that haven't changed, because most of the picture stands still in any one frame.
export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

export function setAttribute(element, name, value) {
  if (element.getAttribute(name) !== value) element.setAttribute(name, value);
}

export function setStyle(element, css) {
  if (element.lastCss === css) return;
  element.lastCss = css;
  element.style.cssText = css;
}

export function clamp(value, low, high) {
  return Math.max(low, Math.min(high, value));
}
