// With --vote, tell the voting server what the slides show, and put its QR code or its bars next to the question.
// In a lecture, the bars appear again next to the answer.
// The panel isn't one of the cell's outputs, so the room's key is never saved with the notebook.
import { announce } from "./announcements.js";
import { shownPrediction } from "./shown_prediction.js";

const config = JSON.parse(document.getElementById("jupyter-config-data").textContent);
const BARS_SHOWN = "labkit-bars-"; // followed by a ballot's id, in the session storage
const ELSEWHERE = "<p>Another window has taken over the phones. Click here to get them back.</p>";
const UNAVAILABLE = "<p>Voting is unavailable. Ask for a show of hands.</p>";

export const hasVoting = Boolean(config.labkitVotingPath);

// Requests go out one at a time, so that the server sees the slides in the order in which they were shown.
let requests = Promise.resolve();

/** Return the server's state (see labkit/teaching/classroom/voting/slide_panel.py), or null if it can't be reached. */
function post(message) {
  const headers = { Authorization: `token ${config.token}`, "Content-Type": "application/json" };
  return fetch(config.labkitVotingPath, { method: "POST", headers, body: JSON.stringify(message) })
    .then((response) => (response.ok ? response.json() : null))
    .catch(() => null);
}

export class Voting {
  constructor(show) {
    this.show = show;
    this.node = Object.assign(document.createElement("div"), { className: "labkit-vote" });
    this.html = "";
    this.prediction = null;
    this.reported = ""; // only changes are reported, so that an idle second window doesn't take over the phones
    this.ballot = null; // the id of the ballot that this window showed last
    this.state = null;
    this.pendingRequests = 0;
    this.reportAgain = () => (this.reported = "");
    this.node.onclick = this.reportAgain;
    window.addEventListener("focus", this.reportAgain);
  }

  close() {
    window.removeEventListener("focus", this.reportAgain);
    this.update();
  }

  /** True if the next step is to show the bars. */
  get hasHiddenVotes() {
    return this.node.isConnected && this.node.dataset.view === "invitation" && this.state.votes > 0;
  }

  showBars() {
    sessionStorage.setItem(BARS_SHOWN + this.ballot, "true");
    this.draw();
    this.show.select(this.prediction.cell); // the bars hide the options, which may have had the focus
    announce(this.node.innerText);
  }

  /** Bring back the QR code. Return false if there are no bars to hide. */
  hideBars() {
    if (!this.node.isConnected || this.node.dataset.view !== "bars" || !this.state.open) return false;
    sessionStorage.removeItem(BARS_SHOWN + this.ballot);
    this.draw();
    return true;
  }

  /** Discard all votes, and tell the phones to wait for the first question. */
  startOver() {
    this.send(() => ({ start_over: true }));
  }

  /** Report the slide if it has changed, or else fetch the latest count. */
  update() {
    const { show } = this;
    this.prediction = show.isClosed || show.notebook.isDisposed ? null : shownPrediction(show.notebook, show.cells);
    if (this.node.parentNode !== this.host) this.remove();
    const slide = this.prediction?.slide;
    const report = JSON.stringify(slide ? [slide, show.position] : null);
    if (report !== this.reported) {
      this.reported = report;
      this.send(() => (slide ? { show: slide } : { leave: this.ballot }));
    } else if (this.isAsking && !this.pendingRequests) {
      this.send(() => ({}));
    }
  }

  /** `compose` returns the message when its turn comes, because it may need the previous reply. */
  send(compose) {
    this.pendingRequests += 1;
    requests = requests.then(async () => {
      const message = compose();
      const state = await post(message);
      this.pendingRequests -= 1;
      if (!state) {
        this.reportAgain();
      } else if (message.show) {
        this.ballot = state.ballot;
      } else if (message.leave) {
        this.ballot = null;
      }
      if (this.pendingRequests) return;
      this.state = state;
      this.draw();
    }).catch(console.error);
  }

  /** True if the question is on screen, and its experiment doesn't need the space. */
  get isAsking() {
    const { prediction, show } = this;
    if (show.notebook.isDisposed || show.chart) return false;
    return prediction?.slide.stage === "question" && show.cells.includes(prediction.cell);
  }

  /** The element that the panel belongs in, or null if it isn't needed. */
  get host() {
    if (this.isAsking) return this.prediction.cell.node;
    const { prediction, show, state } = this;
    const hasResult = prediction?.slide.outcome && state?.ballot === this.ballot && state.result;
    return (show.isLecture && hasResult && prediction.answer) || null;
  }

  /** Return the name and the HTML of what the panel should show. */
  get view() {
    const { state, ballot } = this;
    if (!this.isAsking) return ["result", state.result];
    if (!state) return ["notice", UNAVAILABLE];
    if (state.ballot !== ballot) return ["notice", ELSEWHERE];
    if (!state.open || sessionStorage.getItem(BARS_SHOWN + ballot)) return ["bars", state.bars];
    return ["invitation", state.invitation];
  }

  draw() {
    const { host } = this;
    if (!host) return;
    const [view, html] = this.view;
    if (html !== this.html) this.node.innerHTML = html;
    this.html = html;
    if (this.node.isConnected && this.node.dataset.view === view) return;
    this.node.dataset.view = view;
    host.append(this.node);
    host.dataset.vote = view;
    this.show.fit.refit();
  }

  remove() {
    if (!this.node.parentNode) return;
    delete this.node.parentNode.dataset.vote;
    this.node.remove();
    if (!this.show.isClosed) this.show.fit.refit();
  }
}
