// Keep a learner's answers in the notebook, for cell_requests.js to pass on. See labkit/lesson/given_answers.py.
import { isLecture, isLesson, isPresenting } from "./lessons.js";

export const KEY = "labkit_answers"; // in the metadata of a notebook, and of a request to run a cell

/** Return false for slides, because an answer there belongs to one audience. */
export function keepsAnswers(model) {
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
