// On a phone, or at a high zoom level, a sidebar leaves a lesson a column that is only a few letters wide.
import { isLesson } from "./lessons.js";

const NARROW = matchMedia("(max-width: 760px)");

/** Close the sidebars when a lesson comes to the front of a narrow window, and when its window becomes narrow. */
export function addNarrowScreens({ shell }) {
  async function closeSidebars() {
    const context = shell.currentWidget?.context; // only documents have one
    if (!context || !NARROW.matches) return;
    await context.ready;
    if (!isLesson(context.model)) return;
    shell.collapseLeft();
    shell.collapseRight();
  }
  shell.currentChanged?.connect(closeSidebars);
  NARROW.addEventListener("change", closeSidebars);
  closeSidebars();
}
