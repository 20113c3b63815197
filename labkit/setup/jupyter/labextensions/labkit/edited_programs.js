// A kernel can't see a cell that was edited but not run, so send it the lesson's programs with every cell that runs.

const CELLS_KEY = "labkit_programs"; // labkit/lesson/edited_programs.py reads this key
const WRITES_PROGRAM = /^%%(?:keep|writefile) /;

const watchedPanels = new WeakSet();

function programsIn(notebook) {
  const code = notebook.widgets.filter((cell) => cell.model.type === "code");
  return code.map((cell) => cell.model.sharedModel.getSource()).filter((source) => WRITES_PROGRAM.test(source));
}

/** Add the notebook's programs to the metadata of its requests from now on. */
export function sendPrograms(notebook) {
  const panel = notebook.parent;
  if (watchedPanels.has(panel)) return;
  watchedPanels.add(panel);
  function wrap() {
    const kernel = panel.sessionContext.session?.kernel;
    if (!kernel) return;
    const send = kernel.requestExecute.bind(kernel);
    kernel.requestExecute = (content, disposeOnDone, metadata) => {
      const programs = notebook.isDisposed ? [] : programsIn(notebook);
      return send(content, disposeOnDone, { ...metadata, [CELLS_KEY]: programs });
    };
  }
  panel.sessionContext.kernelChanged.connect(wrap);
  wrap();
}
