// What the lab adds to JupyterLab and Notebook 7. In a Jupyter that the lab didn't start, it only affects lessons.
import { addCellRequests } from "./cell_requests.js";
import { addHeadingLinks } from "./heading_links.js";
import { addKernelSetup, addLessonTerminals, startedByLab } from "./lessons.js";
import { addNarrowScreens } from "./narrow_screens.js";
import { addNewLines } from "./new_lines.js";
import { addPresenting } from "./presenting.js";
import { addSavedProgress } from "./saved_progress.js";
import { addSavedWidgets } from "./saved_widgets.js";
import { addSaving } from "./saving.js";
import { ignoreOutdatedSetting } from "./slides_setting.js";
import { addStepping } from "./stepping.js";
import { addSubshells } from "./subshells.js";
import { addTour } from "./tour.js";

/** Close the Launcher that JupyterLab opens next to the document that the address asks for. */
function closeFirstLauncher(shell) {
  function close() {
    if (!shell.currentWidget?.context) return; // only documents have one
    shell.currentChanged.disconnect(close);
    for (const tab of [...shell.widgets("main")]) {
      if (tab.id.startsWith("launcher-")) tab.close();
    }
  }
  shell.currentChanged.connect(close);
  close();
}

export default {
  id: "labkit:lessons",
  description: "Keeps a lesson's results on screen, and presents lessons as slides.",
  autoStart: true,
  activate(app) {
    addSavedWidgets(app); // before JupyterLab reopens any notebook
    addSavedProgress(app);
    addSaving(app);
    addCellRequests(app);
    addSubshells(app);
    if (startedByLab) ignoreOutdatedSetting(app.serviceManager);
    app.restored.then(() => {
      // Voila, which serves the playground, loads extensions too, but has no notebook editor.
      if (!app.commands.hasCommand("notebook:run-cell")) return;
      addStepping(app);
      addTour(app);
      addHeadingLinks(app);
      addNewLines(app);
      addNarrowScreens(app);
      if (startedByLab) {
        addPresenting(app);
        closeFirstLauncher(app.shell);
      } else {
        addKernelSetup(app);
        addLessonTerminals(app);
      }
    });
  },
};
