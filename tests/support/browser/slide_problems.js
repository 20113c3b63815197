// Return what would make the slide on screen hard to read: text below `minSize` pixels, and anything that doesn't fit.
(minSize) => {
  const CHART_TEXT_SHARE = 14 / 720; // 14-point text in a chart that is 10 inches wide
  const problems = new Set();
  const notebook = document.querySelector(".jp-Deck .jp-Notebook");
  const isShown = (element) =>
    element.checkVisibility({ visibilityProperty: true }) &&
    !element.closest(".lk-hidden, .cm-announced, .jp-Cell:not(.jp-deck-mod-onscreen, .labkit-explained)") &&
    element.closest(".jp-Cell-inputWrapper")?.clientHeight !== 0;

  let measured = 0;
  for (const element of notebook.querySelectorAll("*")) {
    if (!isShown(element)) continue;
    const box = element.getBoundingClientRect();
    const style = getComputedStyle(element);
    const overflows = (axis, size) => /auto|scroll/.test(style[axis]) && element[`scroll${size}`] > element[`client${size}`] + 1;
    if (overflows("overflowX", "Width") || overflows("overflowY", "Height")) problems.add(`scrolls: ${element.className}`);

    let text = [...element.childNodes].filter((node) => node.nodeType === Node.TEXT_NODE).map((node) => node.data).join("").trim();
    const stage = element.closest(".lk-stage");
    let size = parseFloat(style.fontSize) * element.currentCSSZoom * (stage ? new DOMMatrix(stage.style.transform).a : 1);
    if (element.matches(".lk-chart > img")) {
      text = "the chart";
      size = box.width * CHART_TEXT_SHARE;
    }
    if (!text || !size) continue;
    measured += 1;
    if (size < minSize) problems.add(`${size.toFixed(1)} px: ${text}`);
    if (box.top < 0 || box.left < 0 || box.right > innerWidth || box.bottom > innerHeight) problems.add(`off screen: ${text}`);
  }
  return measured ? [...problems] : ["blank"];
}
