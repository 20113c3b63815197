// Feed the picture from a kernel, as the front end of an anywidget.
import { Picture } from "./picture.js";

function render({ model, el }) {
  const picture = new Picture(el, (message) => model.send(message));
  const { playhead } = picture;
  const listeners = {
    "change:scene": () => {
      playhead.add(JSON.parse(model.get("scene")));
      // The player that replaces this widget at the end continues from the same position.
      globalThis.labkitPlayhead = playhead;
    },
    "change:faults": () => picture.faults.update(JSON.parse(model.get("faults"))),
    "change:options": () => picture.configure(JSON.parse(model.get("options") ?? "{}")),
    "msg:custom": ({ scenes, cue, history }) => {
      if (scenes) playhead.addEarlier(JSON.parse(scenes));
      if (cue) playhead.cue(cue);
      if (history !== undefined) picture.history.show(history);
    },
  };
  for (const [event, listener] of Object.entries(listeners)) {
    model.on(event, (message) => {
      picture.keepingFocus(() => listener(message));
      picture.redraw();
    });
  }
  // The player that replaces this widget takes over the focus, too.
  el.addEventListener("focusin", () => { globalThis.labkitFocusedPlayhead = playhead; });
  listeners["change:options"]();
  listeners["change:scene"]();
  listeners["change:faults"]();
  if (playhead.newest.final) playhead.skipToEnd();
  picture.redraw();
  model.send({ missed: true });
  return () => picture.close();
}

export default { render };
