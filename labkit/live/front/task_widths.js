// Decide how wide tasks are. If their costs differ, a task's width is proportional to its cost, but never less than
// what the labels need. If they don't, there is nothing to compare, and tasks just take a comfortable width.
import { clamp } from "./dom.js";

export const MAX_TASK_WIDTH = 60;  // px, if all costs are equal
const WIDTH_PER_DOT = 4.5;         // px, if all costs are equal
const SLIVER_WIDTH = 2;            // px for the shortest task without a label
const SHRINK_STEP = 3;             // px
const MIN_LONGEST_IN_LINE = 36;    // px: three times the width of one digit
const MIN_CONTRAST = 1.5;          // the widest task to the narrowest, while they have labels
const OVERFLOW_CONTRAST = 3;       // the same in a line that is too long to show in full

export function costsDiffer({ minCost, maxCost }) {
  return minCost < maxCost;
}

export function labelWidth(label) {
  return Math.min(4 + 8 * label.length, MAX_TASK_WIDTH);
}

export function badgeWidth(badge) {
  return 6 + 9 * badge.length;
}

// Return the width of a task among others of the same cost. A `squeeze` of 0 leaves only the room for its label.
export function equalWidth(token, squeeze) {
  const smallest = clamp(8 + 7.5 * token.label.length, 20, MAX_TASK_WIDTH);
  const extra = Math.min(token.cost * WIDTH_PER_DOT, MAX_TASK_WIDTH - 22);
  return Math.round(Math.min(smallest + extra * squeeze, MAX_TASK_WIDTH));
}

// Return the longest label in these scenes. All tasks get room for it, so that a longer number never looks like more work.
export function longestLabel(scenes) {
  const tokens = scenes.flatMap(({ queues, bins, workers }) => [
    ...queues.flatMap((queue) => [...queue.tokens, ...queue.outlines]),
    ...bins.flatMap((bin) => bin.tokens),
    ...workers.flatMap((worker) => [worker.current, ...worker.buffer, ...worker.tray]),
    ...workers.flatMap((worker) => worker.pool?.slots.map((slot) => slot.current) ?? []),
  ]);
  return tokens.filter(Boolean).reduce((longest, [, label]) => (label.length > longest.length ? label : longest), "1");
}

export class TaskScale {
  // A task with the `maxCost` is `longest` px wide, and no task is less than `narrowest` px wide.
  constructor(maxCost, narrowest, longest) {
    this.maxCost = maxCost;
    this.narrowest = narrowest;
    this.longest = longest;
    this.gap = narrowest > SLIVER_WIDTH ? 2 : 1;
  }

  // Return the scale on which even the shortest task is in proportion, if that takes no more than `limit` px for the
  // longest one. That one gets `preferred` px anyway.
  static of({ minCost, maxCost }, narrowest, preferred, limit) {
    const longest = clamp((narrowest * maxCost) / minCost, preferred, Math.max(limit, MIN_CONTRAST * narrowest));
    return new TaskScale(maxCost, narrowest, Math.round(longest));
  }

  get hasSlivers() {
    return this.narrowest === SLIVER_WIDTH;
  }

  widthOf({ cost }) {
    return Math.round(clamp((this.longest * cost) / this.maxCost, this.narrowest, this.longest));
  }

  // Return this scale, or a smaller one on which no task is wider than `limit` px.
  within(limit) {
    return limit >= this.longest ? this : new TaskScale(this.maxCost, Math.min(this.narrowest, limit), limit);
  }

  // Return this scale without the room for labels.
  withSlivers() {
    return this.hasSlivers ? this : new TaskScale(this.maxCost, SLIVER_WIDTH, this.longest);
  }

  // Return the largest scale on which a line `fits`. If there is none, the line has to count some tasks anyway.
  forLine(fits) {
    const floor = Math.max(MIN_LONGEST_IN_LINE, MIN_CONTRAST * this.narrowest);
    return this.#largest(fits, floor) ?? this.within(Math.max(floor, OVERFLOW_CONTRAST * this.narrowest));
  }

  // Return the largest scale on which a pile `fits`. Rather than have less than this `contrast` between the widest
  // task and the narrowest, its short tasks go without their labels.
  forPile(fits, contrast = MIN_CONTRAST) {
    const labeled = !this.hasSlivers && this.#largest(fits, contrast * this.narrowest);
    if (labeled) return labeled;
    const slivers = this.withSlivers();
    return slivers.#largest(fits, 3 * SLIVER_WIDTH) ?? slivers.within(3 * SLIVER_WIDTH);
  }

  #largest(fits, floor) {
    let scale = this;
    while (!fits(scale)) {
      if (scale.longest <= floor) return null;
      scale = scale.within(Math.max(floor, scale.longest - SHRINK_STEP));
    }
    return scale;
  }
}
