// Highlight the lines that a lesson marks as new. labkit/teaching/site/programs.py does the same for the website.
import { currentLesson } from "./lessons.js";

// The tint is translucent, so it suits both themes and a selection shows through it.
const STYLE = {
  backgroundColor: "#e69f0038",
  boxShadow: "inset 3px 0 #e69f00",
  "--jp-mirror-editor-comment-color": "var(--jp-content-font-color1)", // the usual color is too faint on the tint
};

function* newLines(text) {
  let inBlock = false;
  for (let number = 1; number <= text.lines; number++) {
    const line = text.line(number);
    if (line.text.trim() === "# --- new ---") inBlock = true;
    if (inBlock || line.text.endsWith("  # new")) yield line;
    if (line.text.trim() === "# --- end of new ---") inBlock = false;
  }
}

/** Return an extension for JupyterLab's own copy of CodeMirror. */
async function createHighlighter() {
  const [shared] = Object.values(window._JUPYTERLAB.labkit.sharedModules["@codemirror/view"]);
  const { Decoration, EditorView } = (await shared.get())();
  const mark = Decoration.line({ class: "labkit-new-line" });
  const marks = ({ doc }) => Decoration.set([...newLines(doc)].map((line) => mark.range(line.from)));
  return [EditorView.decorations.compute(["doc"], marks), EditorView.baseTheme({ ".labkit-new-line": STYLE })];
}

export async function addNewLines(app) {
  const highlighter = await createHighlighter();
  const highlighted = new WeakSet();
  async function update() {
    await app.shell.currentWidget?.context?.ready;
    const notebook = currentLesson(app);
    if (!notebook) return;
    notebook.model.cells.changed.connect(update); // connecting again has no effect
    for (const cell of notebook.widgets) {
      if (cell.model.type !== "code" || highlighted.has(cell)) continue;
      highlighted.add(cell);
      cell.ready.then(() => cell.editor?.injectExtension(highlighter));
    }
  }
  app.shell.currentChanged?.connect(update);
  update();
}
