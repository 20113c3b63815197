// Keep a learner's answers in the notebook, and hand them to each new kernel. See labkit/lesson/given_answers.py.
import { isLecture, isLesson, isPresenting } from "./lessons.js";

const KEY = "labkit_answers"; // in the metadata of a notebook, and of a request to run a cell

const connectedModels = new WeakSet();

/** Return false for slides, because an answer there belongs to one audience. */
function keepsAnswers(model) {
  return isLesson(model) && !isLecture(model) && !isPresenting();
}

/** Copy the answer that a live question in `node` reports into the notebook's metadata. */
export function keepGivenAnswer(node, model) {
  const given = node.querySelector("[data-labkit-given]")?.dataset.labkitGiven;
  if (!given || !keepsAnswers(model)) return;
  const [question, answer] = JSON.parse(given);
  const answers = { ...model.getMetadata(KEY) };
  if (JSON.stringify(answers[question] ?? null) === JSON.stringify(answer)) return;
  answers[question] = answer;
  if (answer === null) delete answers[question];
  model.setMetadata(KEY, answers);
}

export function addGivenAnswers(app) {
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
          if (!keepsAnswers(model)) return execute(content, disposeOnDone, metadata);
          const sent = { load_id: loadId, answers: { ...model.getMetadata(KEY) } };
          return execute(content, disposeOnDone, { ...metadata, [KEY]: sent });
        };
      });
    },
  });
}
