// Tell a lesson's kernel what it can't see for itself, with every request to run a cell.
import { KEY as ANSWERS_KEY, keepsAnswers } from "./given_answers.js";
import { isLesson } from "./lessons.js";

const PROGRAMS_KEY = "labkit_programs"; // labkit/lesson/edited_programs.py reads this key
const WRITES_PROGRAM = /^%%(?:keep|writefile) /;

const connectedModels = new WeakSet();

/** Return the cells that write programs, which may have been edited but not run. */
function programsIn(model) {
  const code = [...model.cells].filter((cell) => cell.type === "code");
  return code.map((cell) => cell.sharedModel.getSource()).filter((source) => WRITES_PROGRAM.test(source));
}

export function addCellRequests(app) {
  app.docRegistry.addWidgetExtension("Notebook", {
    createNew(_, { model, sessionContext }) {
      if (connectedModels.has(model)) return;
      connectedModels.add(model);
      let loadId = "";
      const load = model.fromJSON.bind(model);
      model.fromJSON = (notebook) => {
        loadId = String(Math.random());
        load(notebook);
      };
      sessionContext.kernelChanged.connect((_, { newValue: kernel }) => {
        if (!kernel) return;
        const execute = kernel.requestExecute.bind(kernel);
        kernel.requestExecute = (content, disposeOnDone, metadata) => {
          const sent = { ...metadata };
          if (isLesson(model)) sent[PROGRAMS_KEY] = programsIn(model);
          if (keepsAnswers(model)) sent[ANSWERS_KEY] = { load_id: loadId, answers: { ...model.getMetadata(ANSWERS_KEY) } };
          return execute(content, disposeOnDone, sent);
        };
      });
    },
  });
}
