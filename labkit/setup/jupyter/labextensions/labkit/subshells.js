// A widget's clicks only reach a busy kernel through a subshell, and JupyterLab 4.7 turns those off by default.
import { isLesson } from "./lessons.js";

/** Let a lesson's buttons work while one of its cells runs. */
export function addSubshells(app) {
  app.docRegistry.addWidgetExtension("Notebook", {
    createNew(_, { model, sessionContext }) {
      function turnOn() {
        const kernel = sessionContext.session?.kernel;
        if (kernel?.commsOverSubshells === "disabled" && isLesson(model)) kernel.commsOverSubshells = "perCommTarget";
      }
      sessionContext.kernelChanged.connect(turnOn);
      // JupyterLab may apply its own setting later, and a new notebook only becomes a lesson once it imports the lab.
      sessionContext.statusChanged.connect(turnOn);
    },
  });
}
