// Tell this showing's outputs from a rehearsal's, and carry the showing across a page reload.
import { startedByLab } from "./lessons.js";

export const SAVED_OUTPUT = "labkit-saved-output"; // the class of a cell whose output is from an earlier session
const KEY = "labkit-slides";

/** Return the time at which the Jupyter server started, or "" if it doesn't answer. */
function serverStart() {
  const { baseUrl } = JSON.parse(document.getElementById("jupyter-config-data").textContent);
  const status = fetch(`${baseUrl}api/status`).then((response) => response.json());
  return status.then(({ started }) => started).catch(() => "");
}

const wasReloaded = performance.getEntriesByType("navigation")[0]?.type === "reload";
const started = startedByLab ? await serverStart() : "";

/** Return what this tab knew before it was reloaded. If the lab has restarted since, a new showing begins. */
function storedMemory() {
  const stored = wasReloaded && JSON.parse(sessionStorage.getItem(KEY));
  const notebooks = stored?.notebooks ?? {};
  if (stored?.started === started) return notebooks;
  const presented = Object.keys(notebooks).filter((path) => notebooks[path].place);
  return Object.fromEntries(presented.map((path) => [path, { place: { position: 0 } }]));
}

// By notebook path: the `place` in its slides, its `slideEdits`, and the ids of the cells saved with `freshOutputs`.
const beforeReload = storedMemory();
const memory = structuredClone(beforeReload);
const markedPanels = new WeakSet();

export function remember({ context }, facts) {
  memory[context.path] = { ...memory[context.path], ...facts };
}

/** Return a fact from before the reload, but only the first time. */
export function recall({ context }, name) {
  const facts = beforeReload[context.path] ?? {};
  const value = facts[name];
  delete facts[name];
  return value;
}

export async function resumeAfterReloads(commands) {
  window.addEventListener("pagehide", () => sessionStorage.setItem(KEY, JSON.stringify({ started, notebooks: memory })));
  // The page's address sometimes names only the notebook's folder, and then JupyterLab doesn't reopen the notebook.
  const path = Object.keys(beforeReload).find((candidate) => beforeReload[candidate].place);
  if (!path) return;
  const panel = await commands.execute("docmanager:open", { path });
  await panel.context.ready;
  // jupyterlab-slideshow resumes only if its `active` setting is on, and Esc in any window turns that off for all.
  // Once the place has been recalled, the slides have resumed, and the presenter may have left them again.
  if (beforeReload[path].place) await commands.execute("deck:start");
}

/** Mark the outputs that a notebook was opened with, until their cells run again. */
export async function markSavedOutputs(panel) {
  if (markedPanels.has(panel)) return;
  markedPanels.add(panel);
  await panel.context.ready;
  const executedCells = () => panel.content.widgets.filter((cell) => cell.model.executionCount);
  const freshOutputs = recall(panel, "freshOutputs") ?? [];
  for (const cell of executedCells()) {
    if (freshOutputs.includes(cell.model.id)) continue;
    cell.addClass(SAVED_OUTPUT);
    cell.model.stateChanged.connect((_, change) => {
      if (change.name === "executionCount") cell.removeClass(SAVED_OUTPUT);
    });
  }
  panel.context.saveState.connect((_, state) => {
    if (state !== "completed" || panel.isDisposed) return;
    const cells = executedCells().filter((cell) => !cell.hasClass(SAVED_OUTPUT));
    remember(panel, { freshOutputs: cells.map((cell) => cell.model.id) });
  });
}
