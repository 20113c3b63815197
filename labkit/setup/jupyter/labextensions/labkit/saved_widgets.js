// A widget only exists in the kernel that created it. Without that kernel, show the HTML that was saved with it.
import { keepGivenAnswer } from "./given_answers.js";
import { isLesson, onKernelRestart } from "./lessons.js";

const VIEW = "application/vnd.jupyter.widget-view+json";
const ANSWER = "labkit_answer"; // the key in an output's metadata
const HINT = "A lesson's controls aren't saved. Run a cell again to get its controls back.";
const HINT_CLASS = "labkit-controls-hint";
// Every output without its controls has the hint, so the next one takes over when the first cell runs again.
const FIRST_HINT_ONLY = `:is(.jp-Cell, .jp-OutputArea-child):has(.${HINT_CLASS}) ~ :is(.jp-Cell, .jp-OutputArea-child)
  .${HINT_CLASS} { display: none }`;

function paragraph(text, style) {
  return Object.assign(document.createElement("p"), { textContent: text, style });
}

/** Fill `node` with an output's saved HTML, the learner's answer, and how to get the widget back. */
async function showSaved(node, output, htmlRenderer) {
  node.replaceChildren(htmlRenderer.node);
  if (output.data["text/html"]) await htmlRenderer.renderModel(output);
  const saved = htmlRenderer.node;
  // Panels and the playground end with instructions for readers who haven't started the lab.
  const instructions = saved.querySelector(":scope > p:last-child:has(> em)");
  if (instructions?.textContent.includes("-m labkit")) instructions.remove();
  if (output.metadata[ANSWER]) saved.append(paragraph(output.metadata[ANSWER], "white-space: pre-line"));
  saved.appendChild(paragraph(HINT, "font-style: italic")).className = HINT_CLASS;
}

/** Copy the answer that a live question reports (see labkit/lesson/given_answers.py) into its output, which gets saved. */
function keepAnswer(node, output, model) {
  keepGivenAnswer(node, model);
  const answer = node.querySelector("[data-labkit-answer]")?.dataset.labkitAnswer;
  if (answer !== undefined && answer !== (output.metadata[ANSWER] ?? "")) {
    output.setData({ metadata: { ...output.metadata, [ANSWER]: answer } });
  }
}

function addFallback(renderer, createRenderer, savedIds, { model, sessionContext }) {
  const render = renderer.renderModel.bind(renderer);
  let shown = null;
  const fallBack = () => showSaved(renderer.node, shown, createRenderer("text/html"));
  renderer.renderModel = async (output) => {
    if (!output.data[VIEW] || !isLesson(model)) return render(output);
    const isLive = () => renderer.widgets?.length > 0;
    // Rendering a question again because its answer was saved would take the keyboard focus away.
    if (isLive() && output === shown) return;
    shown = output;
    const rendering = render(output); // takes seconds to give up; succeeds if only the page was reloaded
    if ((await savedIds).includes(output.data[VIEW].model_id) && !isLive()) await fallBack();
    await rendering;
    if (!isLive()) return fallBack();
    onKernelRestart(sessionContext, () => {
      if (renderer.isDisposed || !isLive()) return;
      for (const view of [...renderer.widgets]) view.parent = null;
      fallBack();
    });
    const changes = new MutationObserver(() => keepAnswer(renderer.node, output, model));
    changes.observe(renderer.node, { childList: true, subtree: true });
    keepAnswer(renderer.node, output, model);
  };
  return renderer;
}

export function addSavedWidgets(app) {
  document.head.append(Object.assign(document.createElement("style"), { textContent: FIRST_HINT_ONLY }));
  app.docRegistry.addWidgetExtension("Notebook", {
    createNew({ content: { rendermime }, context }) {
      const cells = () => (isLesson(context.model) ? context.model.toJSON().cells : []);
      const outputs = () => cells().flatMap((cell) => cell.outputs ?? []);
      const savedIds = context.ready.then(() => outputs().map((output) => output.data?.[VIEW]?.model_id));
      const createRenderer = rendermime.createRenderer.bind(rendermime);
      rendermime.createRenderer = (mimeType) =>
        addFallback(createRenderer(mimeType), createRenderer, savedIds, context);
    },
  });
}
