// Keeps the page current, and sends its forms without leaving it. The page is changed in place, so that the scrolling, the focus,
// open details and unsaved input stay as they are.
"use strict";
(() => {
  const period = 5000;
  const timeout = 8000;
  const element = (id) => document.getElementById(id);
  const isStale = () => element("live").matches(".stale");
  const edited = new WeakSet(); // fields with unsaved input

  // Makes a node equal to the corresponding one of a newer page.
  const update = (node, next) => {
    if (node.nodeName !== next.nodeName) return node.replaceWith(next);
    if (node.nodeType !== Node.ELEMENT_NODE) {
      if (node.data !== next.data) node.data = next.data;
      return;
    }
    if (edited.has(node) && !next.matches(":disabled")) return;
    edited.delete(node);
    if (node.matches("details")) next.open = node.open;
    const value = next.value;
    for (const name of node.getAttributeNames()) if (!next.hasAttribute(name)) node.removeAttribute(name);
    for (const a of next.attributes) if (node.getAttribute(a.name) !== a.value) node.setAttribute(a.name, a.value);
    const children = [...node.childNodes];
    const wanted = [...next.childNodes];
    wanted.forEach((child, i) => (children[i] ? update(children[i], child) : node.append(child)));
    for (const child of children.slice(wanted.length)) child.remove();
    if (node.matches("input, select") && node.value !== value) node.value = value;
  };

  // Returns the page, or the ID of the notice that says why there is none. Another program may have taken the port of a stopped
  // agent, but it does not know the form token.
  const load = async (address, body) => {
    try {
      const response = await fetch(address, { method: body ? "POST" : "GET", body, signal: AbortSignal.timeout(timeout) });
      const page = new DOMParser().parseFromString(await response.text(), "text/html");
      return page.body.dataset.form === document.body.dataset.form ? { page } : { notice: "gone" };
    } catch (error) {
      return { notice: error.name === "TimeoutError" ? "hung" : "gone" };
    }
  };

  let savedTimer;
  const setMessages = (problem = "", saved = "") => {
    element("problem").textContent = problem;
    element("saved").textContent = saved;
    clearTimeout(savedTimer);
    savedTimer = setTimeout(() => (element("saved").textContent = ""), period);
  };

  const show = ({ page, notice }) => {
    for (const id of ["hung", "gone"]) element(id).hidden = id !== notice;
    const title = page?.title ?? "Out of date – the grid on this PC";
    if (title !== document.title && page && !isStale()) setMessages(); // A message is about the state in which it appeared.
    document.title = title;
    if (page) {
      update(element("live"), page.getElementById("live"));
      element("snapshot")?.replaceChildren(...page.querySelector(".messages noscript p").childNodes);
    } else {
      element("live").classList.add("stale");
      for (const button of document.querySelectorAll("button")) button.disabled = true;
      element("state").textContent = "Unknown";
    }
  };

  let started = 0; // numbers the requests
  let shown = 0; // the answer to an earlier request than this one is out of date
  let clicks = Promise.resolve();

  const refresh = async () => {
    if (document.hidden || !("update" in document.body.dataset || isStale())) return;
    const number = ++started;
    const answer = await load("./");
    if (number < shown) return;
    shown = number;
    show(answer);
  };

  const send = async (form, address, body) => {
    const answer = await load(address, body);
    shown = ++started;
    const problem = answer.page?.getElementById("problem").textContent ?? "The agent did not confirm your last click. Check the state before you leave this page.";
    if (!problem) for (const field of form.elements) edited.delete(field);
    show(answer);
    setMessages(problem, !problem && body.has("key") ? "Saved. The setting applies now." : "");
  };

  document.addEventListener("input", (event) => edited.add(event.target));
  document.addEventListener("submit", (event) => {
    event.preventDefault();
    const { target: form, submitter } = event;
    const address = submitter?.getAttribute("formaction") ?? form.action;
    const body = new URLSearchParams(new FormData(form, submitter));
    body.set("clicked", new Date().toISOString());
    clicks = clicks.then(() => send(form, address, body)); // in order, so that the last click wins
  });
  setInterval(refresh, period);
  document.addEventListener("visibilitychange", refresh);
})();
