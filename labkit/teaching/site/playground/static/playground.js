// Lets the reader pick a scenario and strategies, and replays their recordings with the shared picture.
// Verdicts and tables arrive as finished HTML: see scenario_files.py.

// Each data script adds its content here.
globalThis.labkitData = {};

(() => {
  "use strict";

  const page = document.querySelector(".playground");
  if (!page) return; // nothing has been recorded

  const { playRace, unpack } = globalThis.labkitPicture;
  const MAX_LANES = Number(page.dataset.maxLanes);
  const WIDE = matchMedia("(min-width: 63.01em)"); // as in playground.css
  const STATUS = {
    loading: "Loading the recording…",
    failed: "The recording couldn't be loaded. Check your connection and reload the page.",
    empty: "Pick at least one strategy.",
    ready: "What do you expect? Press Run to replay what happened on a real RabbitMQ broker.",
    racing: "The verdict appears when the race ends.",
    ended: "",
  };

  const part = (name) => page.querySelector(`.pg-${name}`);
  const scenarioInputs = [...page.querySelectorAll('[name="scenario"]')];
  const recordings = new Map(); // promises, by scenario name
  let recording = null; // of the picked scenario, once it has loaded
  let race = null; // the picture's controls
  let drawing = Promise.resolve();

  function setState(state) {
    page.dataset.state = state;
    part("status").firstElementChild.textContent = STATUS[state];
    part("run").disabled = !["ready", "racing", "ended"].includes(state);
    part("spoken").textContent = state === "ended" ? part("verdict").textContent : STATUS[state];
  }

  // Data comes as a script, because a page at a file:// address can neither fetch nor download the files beside it.
  async function loadData(name) {
    const src = `${page.dataset.assets}/${name}.js`;
    await new Promise((onload, onerror) => {
      document.head.append(Object.assign(document.createElement("script"), { src, onload, onerror }));
    });
    return labkitData[name];
  }

  async function downloadChart(button) {
    const { chart, format } = button.dataset;
    try {
      const files = await loadData(chart);
      const link = { href: files[format], download: `${chart.replace("/", "-")}.${format}` };
      Object.assign(document.createElement("a"), link).click();
    } catch (error) {
      console.error("Could not load the chart", error);
      button.textContent = `Couldn't load the ${format.toUpperCase()}. Try again`;
    }
  }

  async function loadRecording(input) {
    const { content, films } = await loadData(`${input.value}/recording`);
    return { ...(await unpack(content)), films };
  }

  async function showScenario(input) {
    input.checked = true;
    recording = null;
    part("question").textContent = input.dataset.question;
    part("workload").textContent = input.dataset.workload;
    part("choices").replaceChildren();
    part("details").replaceChildren();
    showChoice();
    if (!recordings.has(input.value)) recordings.set(input.value, loadRecording(input));
    let loaded;
    try {
      loaded = await recordings.get(input.value);
    } catch (error) {
      recordings.delete(input.value);
      if (input.checked) showFailure(error);
      return;
    }
    if (!input.checked) return; // the reader has moved on
    recording = loaded;
    part("choices").innerHTML = recording.choices;
    part("details").innerHTML = recording.details;
    page.querySelectorAll(".lk-chart").forEach(addEnlargeButton); // from buttons.js
    showChoice();
  }

  function pickedNumbers() {
    return [...page.querySelectorAll('[name="strategy"]:checked')].map((input) => input.value);
  }

  // Put the picked strategies on the starting line, with their verdict ready but hidden.
  function showChoice() {
    const numbers = pickedNumbers();
    const isFull = numbers.length >= MAX_LANES;
    for (const input of page.querySelectorAll('[name="strategy"]')) input.disabled = isFull && !input.checked;
    part("limit").textContent = `(${numbers.length} picked)`;
    const outcome = recording?.outcomes[numbers.join()];
    part("verdict-place").innerHTML = outcome?.verdict ?? "";
    part("numbers-place").innerHTML = outcome?.numbers ?? "";
    if (recording) part("code").innerHTML = outcome?.code ?? "";
    if (outcome) setState("ready");
    else setState(recording ? "empty" : "loading");
    drawRace();
  }

  async function mountRace() {
    const films = pickedNumbers().map((number) => recording.films[number]);
    if (films.length === 0) {
      race?.destroy();
      race = null;
      return;
    }
    const start = { racing: "playing", ended: "end" }[page.dataset.state] ?? "paused";
    race = await playRace(part("race"), films, { height: WIDE.matches ? "100%" : null, heading: false, start });
  }

  // Each request waits for the one before it, so that the latest choice is drawn last.
  function drawRace() {
    drawing = drawing.then(mountRace).catch(showFailure);
    return drawing;
  }

  function showFailure(error) {
    console.error("Could not load the recording", error);
    setState("failed");
  }

  function linkedScenario() {
    return scenarioInputs.find((input) => `#${input.value}` === decodeURIComponent(location.hash));
  }

  part("controls").addEventListener("change", ({ target }) => {
    if (target.name !== "scenario") return showChoice();
    history.replaceState(null, "", `#${target.value}`);
    showScenario(target);
  });
  part("controls").addEventListener("submit", async (event) => {
    event.preventDefault();
    // A reader who has asked for reduced motion gets the result, and can still play the race.
    setState(matchMedia("(prefers-reduced-motion: reduce)").matches ? "ended" : "racing");
    await drawRace();
    if (!WIDE.matches) part("race").scrollIntoView();
  });
  part("skip").addEventListener("click", () => {
    race?.skipToEnd();
    setState("ended");
    part("run").focus({ preventScroll: true }); // this button disappears
  });
  part("race").addEventListener("lk-end", () => {
    if (part("verdict")) setState("ended");
  });
  part("details").addEventListener("click", ({ target }) => {
    if (target.matches("[data-chart]")) downloadChart(target);
  });
  addEventListener("hashchange", () => {
    const input = linkedScenario();
    if (input && !input.checked) showScenario(input);
  });
  WIDE.addEventListener("change", drawRace);

  page.hidden = false;
  showScenario(linkedScenario() ?? scenarioInputs[0]);
})();
