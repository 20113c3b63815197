// A progress bar that comes from a notebook's file never moves again, so it must not look as if its cell were running.
import { isLesson } from "./lessons.js";

const NOTE = "This cell was still running when the notebook was saved. Run it again to see the result.";

// See Wait.markup in labkit/base/progress.py.
const isBar = (output) => String(output.data["text/html"] ?? "").startsWith("<progress");

function outputsOf(model) {
  const areas = [...model.cells].map((cell) => cell.outputs).filter(Boolean);
  return areas.flatMap((area) => Array.from({ length: area.length }, (_, index) => area.get(index)));
}

export function addSavedProgress(app) {
  app.docRegistry.addWidgetExtension("Notebook", {
    createNew({ content: { rendermime }, context }) {
      const saved = context.ready.then(() => new WeakSet(isLesson(context.model) ? outputsOf(context.model) : []));
      const createRenderer = rendermime.createRenderer.bind(rendermime);
      rendermime.createRenderer = (mimeType) => {
        const renderer = createRenderer(mimeType);
        const render = renderer.renderModel.bind(renderer);
        renderer.renderModel = async (output) => {
          if (!isBar(output) || !(await saved).has(output)) return render(output);
          return renderer.node.replaceChildren(NOTE);
        };
        return renderer;
      };
    },
  });
}
