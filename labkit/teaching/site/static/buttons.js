// Adds a Copy button to programs, and an Enlarge button to charts.

const CONFIRMATION_TIME = 2000; // milliseconds

async function copy(code) {
  if (navigator.clipboard) return navigator.clipboard.writeText(code.textContent);
  // The clipboard API needs HTTPS.
  getSelection().selectAllChildren(code);
  if (!document.execCommand("copy")) throw new Error("The browser refused to copy.");
  getSelection().removeAllRanges();
}

for (const program of document.querySelectorAll(".lk-program")) {
  const code = program.querySelector("pre");
  const caption = program.parentElement.querySelector(".code-block-caption");
  const copyButton = Object.assign(document.createElement("button"), { className: "lk-button", textContent: "Copy" });
  copyButton.onclick = async () => {
    try {
      await copy(code);
      copyButton.textContent = "Copied";
    } catch {
      getSelection().selectAllChildren(code);
      copyButton.textContent = "Press Ctrl+C to copy";
    }
    setTimeout(() => (copyButton.textContent = "Copy"), CONFIRMATION_TIME);
  };
  caption.append(copyButton);
}

// The style sheet shows this button on narrow screens only.
function addEnlargeButton(chart) {
  const enlargeButton = Object.assign(document.createElement("button"), {
    className: "lk-button lk-enlarge",
    textContent: "Enlarge chart",
  });
  enlargeButton.onclick = () => {
    const isEnlarged = chart.classList.toggle("lk-enlarged");
    enlargeButton.textContent = isEnlarged ? "Fit to screen (or swipe to see the rest)" : "Enlarge chart";
  };
  chart.before(enlargeButton);
}

document.querySelectorAll(".lk-chart").forEach(addEnlargeButton);
