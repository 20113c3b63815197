// Work out what happens between two scenes to the outlines, which stand for RabbitMQ's copies of unacknowledged messages.

export const ANSWER_SECONDS = 0.45;  // that an ack takes to reach the queue
export const REFILL_SECONDS = 0.7;   // for which a requeued message is shown as ready, even if it's redelivered sooner
const REFILLED = "ready again";

export function outlineKey(task) {
  return `outline ${task}`;
}

// If a task was requeued since the scene before, return its outline, filled in. The task starts over from there.
export function refilledOutline(key, to, before) {
  if (!before || key !== String(to.task) || to.zone === "bin") return null;
  const held = before.tasks.get(key);
  let outline = before.outlines.get(outlineKey(to.task));
  const counted = before.parts.get(`more outlines ${to.row}`);
  if (!outline && counted && ["buffer", "work"].includes(held?.zone)) outline = { ...held, ...counted };
  if (!outline || (to.zone !== "queue" && to.deliveries <= outline.deliveries)) return null;
  return { ...outline, look: REFILLED, zone: "queue", worker: undefined };
}

// Return where an outline comes from, and whether it `refills` on the way.
export function outlineOrigin(to, before) {
  const outline = before?.outlines.get(outlineKey(to.task));
  if (outline && to.deliveries > outline.deliveries) return { from: { ...outline, look: REFILLED }, refills: true };
  if (outline) return { from: outline };
  const task = before?.tasks.get(String(to.task));
  return { from: task?.zone === "queue" ? { ...task, look: to.look } : { ...to, unseen: true } };
}

// Return the outlines, with their keys, that an ack or a rejection is on its way to remove.
export function answeredOutlines(before, layout) {
  if (!before || layout.plan.hidesAnswers) return [];
  const remaining = new Set(layout.scene.queues.flatMap((queue) => [...queue.tokens, ...queue.outlines]).map(([task]) => task));
  return [...before.outlines].filter(([, outline]) => !remaining.has(outline.task));
}
