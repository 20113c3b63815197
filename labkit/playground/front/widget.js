// The playground's front end. The kernel renders the page as HTML; this script shows it and reports what the user does.
//
// A button with data-action sends that action, and a control with a name sends its value.

const MAX_UPLOAD_BYTES = 9_000_000; // Jupyter closes the connection on a message above 10 MiB
const COPIED_MILLISECONDS = 1500;
const TAB_STEPS = { ArrowLeft: -1, ArrowRight: 1 };
const MEMENTO_KEY = `labkit-playground:${location.pathname}`;

/** Return this browser tab's storage, or null if the user has blocked it. */
function tabStorage() {
  try {
    return sessionStorage;
  } catch {
    return null;
  }
}

/** Make the playground the page's main landmark, and hide the notebook's other cells, which it covers. */
function takeOverPage(frame) {
  frame.setAttribute("role", "main");
  for (const cell of document.querySelectorAll(".jp-Cell")) {
    if (!cell.contains(frame)) cell.style.display = "none";
  }
}

/** Make the children of `shown` equal those of `wanted`, but keep the elements, and so the focus and the caret. */
function morphChildren(shown, wanted) {
  const wantedNodes = [...wanted.childNodes];
  wantedNodes.forEach((wantedNode, index) => {
    const shownNode = shown.childNodes[index];
    if (!shownNode) {
      shown.append(wantedNode);
    } else if (shownNode.nodeName !== wantedNode.nodeName || shownNode.dataset?.key !== wantedNode.dataset?.key) {
      shownNode.replaceWith(wantedNode);
    } else if (shownNode.nodeType === Node.ELEMENT_NODE) {
      morphElement(shownNode, wantedNode);
    } else if (shownNode.nodeValue !== wantedNode.nodeValue) {
      shownNode.nodeValue = wantedNode.nodeValue;
    }
  });
  while (shown.childNodes.length > wantedNodes.length) shown.lastChild.remove();
}

function morphElement(shown, wanted) {
  const { value, checked } = wanted;
  for (const name of shown.getAttributeNames()) {
    // The browser, not the kernel, knows whether a menu is open.
    if (!wanted.hasAttribute(name) && name !== "open") shown.removeAttribute(name);
  }
  for (const { name, value: text } of wanted.attributes) {
    if (shown.getAttribute(name) !== text) shown.setAttribute(name, text);
  }
  if (!("slot" in shown.dataset)) morphChildren(shown, wanted);
  if (shown.matches("[type=checkbox], [type=radio]")) {
    shown.checked = checked;
  } else if (shown.matches("[type=text], select") && shown.value !== value) {
    shown.value = value;
  }
}

function download(name, type, content) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([content], { type }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

async function copy(button, code) {
  getSelection().selectAllChildren(code);
  if (navigator.clipboard) {
    await navigator.clipboard.writeText(code.textContent);
  } else {
    document.execCommand("copy"); // a page served over plain HTTP has no clipboard API
  }
  button.textContent = "Copied";
  setTimeout(() => (button.textContent = "Copy"), COPIED_MILLISECONDS);
}

function render({ model, el }) {
  const view = Math.random().toString(36).slice(2);
  const isOwnPage = "voila" in document.body.dataset;
  // In JupyterLab, the kernel and its settings outlive a reload. A page of its own gets a new kernel every time.
  let storage = isOwnPage ? tabStorage() : null;
  let sent = 0;
  let shownChart = null;
  let heldBack = null; // the latest keystroke, while the kernel is busy with an earlier message
  // A form keeps these radio buttons apart from those of another playground on the same page.
  const page = document.createElement("form");
  page.className = "lkp-page";
  el.classList.add("lkp-host");
  el.append(page);

  function send(message, buffers = []) {
    sendHeldBack();
    sent += 1;
    model.send({ ...message, view, number: sent }, undefined, buffers);
  }

  function sendHeldBack() {
    const message = heldBack;
    heldBack = null;
    if (message) send(message);
  }

  function isKernelBusy() {
    return (JSON.parse(model.get("state")).handled[view] ?? 0) < sent;
  }

  /** Checking a large workload takes a moment, so of several quick keystrokes, the kernel gets only the last. */
  function sendTyped(message) {
    if (heldBack?.name !== message.name) sendHeldBack();
    heldBack = message;
    if (!isKernelBusy()) sendHeldBack();
  }

  function showChart() {
    const slot = page.querySelector("[data-slot=chart]");
    if (slot && (shownChart !== model.get("chart") || !slot.hasChildNodes())) {
      shownChart = model.get("chart");
      slot.innerHTML = shownChart;
    }
  }

  function show() {
    if (!isKernelBusy()) sendHeldBack();
    // A page that was rendered before the latest keystroke would undo that keystroke.
    if (isKernelBusy()) return;
    const { markup, memento } = JSON.parse(model.get("state"));
    storage?.setItem(MEMENTO_KEY, memento);
    const focused = document.activeElement;
    // The frame also holds the race, which a chart takes the place of.
    const hadFocus = (el.closest(".lkp") ?? page).contains(focused);
    const template = document.createElement("template");
    template.innerHTML = markup;
    morphChildren(page, template.content);
    showChart();
    if (hadFocus && (focused.disabled || !focused.getClientRects().length)) {
      page.querySelector("[aria-selected=true]").focus({ preventScroll: true });
    }
  }

  async function upload(input) {
    const [file] = input.files;
    if (!file) return;
    const buffers = file.size <= MAX_UPLOAD_BYTES ? [await file.arrayBuffer()] : [];
    send({ action: "upload", value: file.name }, buffers);
    input.value = ""; // so that the same file can be picked again after it was edited
  }

  page.addEventListener("submit", (event) => event.preventDefault());
  page.addEventListener("input", ({ target }) => {
    if (target.type === "file") {
      upload(target);
    } else if (target.type === "text") {
      sendTyped({ action: "set", name: target.name, value: target.value });
    } else if (target.name) {
      send({ action: "set", name: target.name, value: target.type === "checkbox" ? target.checked : target.value });
    }
  });
  page.addEventListener("click", (event) => {
    const button = event.target.closest("button");
    for (const menu of page.querySelectorAll("details[open]")) {
      if (menu.contains(button)) menu.querySelector("summary").focus();
      if (button || !menu.contains(event.target)) menu.open = false;
    }
    if (!button) return;
    const { action, value } = button.dataset;
    if (action === "copy") {
      copy(button, page.querySelector("pre"));
    } else if (action === "browse") {
      page.querySelector("[type=file]").click();
    } else if (action && !(button.matches(".lkp-run") && event.detail > 1)) {
      // The second click of a double click on Run would land on Stop.
      send({ action, value });
    }
  });
  page.addEventListener("keydown", (event) => {
    const { key, target } = event;
    const isShortcut = key === "Enter" ? event.shiftKey : event.ctrlKey || event.metaKey || event.altKey;
    if (isShortcut) return;
    // Otherwise JupyterLab would use the arrow keys and Enter to move between cells.
    event.stopPropagation();
    // Enter in the results' own Deadline field must not replace them with a new race.
    const isInMenu = target.matches(".lkp-menu input");
    if (key === "Enter" && (event.ctrlKey || event.metaKey || (target.matches("input") && !isInMenu))) {
      event.preventDefault();
      send({ action: "run" });
    } else if (key === "Escape" || (key === "Enter" && isInMenu)) {
      if (isInMenu) event.preventDefault();
      const menu = page.querySelector("details[open]");
      menu?.querySelector("summary").click();
      menu?.querySelector("summary").focus();
    } else if (key in TAB_STEPS && target.matches("[role=tab]")) {
      const tabs = [...target.parentElement.querySelectorAll("[role=tab]")];
      const next = tabs.at((tabs.indexOf(target) + TAB_STEPS[key]) % tabs.length);
      event.preventDefault();
      next.focus();
      next.click();
    }
  });

  model.on("change:state", show);
  model.on("change:chart", showChart);
  model.on("msg:custom", (message, buffers) => {
    if (message.view === view) download(message.file, message.type, buffers[0]);
  });
  if (isOwnPage) {
    // The kernel outlives the page by minutes. page.html.j2 sends this event while it is still connected.
    const leave = () => {
      storage = null;
      send({ action: "leave" });
    };
    addEventListener("labkit-leave", leave);
  }
  const memento = storage?.getItem(MEMENTO_KEY);
  if (memento) send({ action: "restore", value: memento });
  show();

  // In a notebook the page starts below the cell's code, so its lower part would be out of sight.
  const firstLayout = new ResizeObserver(() => {
    const frame = el.closest(".lkp");
    if (!frame?.offsetHeight) return;
    firstLayout.disconnect();
    if (isOwnPage) takeOverPage(frame);
    if (!model.get("seen")) frame.scrollIntoView({ block: "nearest" });
    model.set("seen", true);
    model.save_changes();
  });
  firstLayout.observe(page);
  return () => firstLayout.disconnect();
}

export default { render };
