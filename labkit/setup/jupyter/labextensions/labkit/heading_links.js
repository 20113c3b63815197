// Make a link such as "00_start_here.ipynb#Glossary" land on its heading even if that notebook isn't open yet.
// JupyterLab looks for the heading once, before it has rendered the cells of a notebook that it has just opened.
import { isLesson } from "./lessons.js";
import { follow } from "./scrolling.js";

/** Return the fragment that links to the heading at the top of a cell, or null if there is no heading. */
function fragmentOf(cell) {
  if (cell.model.type !== "markdown") return null;
  const heading = /^#+ (.+)/.exec(cell.model.sharedModel.getSource());
  return heading && `#${heading[1].trim().replaceAll(" ", "-")}`;
}

async function showHeading(shell, path, fragment) {
  const panel = [...shell.widgets("main")].find((tab) => tab.context?.path === path && tab.content?.model?.cells);
  if (!panel) return;
  await panel.context.ready;
  if (!isLesson(panel.model)) return;
  await panel.revealed;
  const notebook = panel.content;
  const index = notebook.widgets.findIndex((cell) => fragmentOf(cell) === fragment);
  if (index < 0) return;
  const cell = notebook.widgets[index];
  notebook.activeCellIndex = index;
  // The cells above keep growing while they're rendered.
  follow(notebook, () => [cell.node]);
  // JupyterLab adds cells only while the browser is idle, which takes long on a busy computer. This method is private,
  // but without it the heading still comes into view once its cell has been added.
  await notebook._runOnIdleTime?.(Infinity);
}

export function addHeadingLinks(app) {
  app.commands.commandExecuted.connect(async (_, { id, args, result }) => {
    if (id !== "rendermime:handle-local-link" || !args.id) return;
    await result;
    await showHeading(app.shell, args.path, args.id);
  });
}
