// Keeps a visible page up to date by requesting it again, and says so when that fails. Without it, the user reloads the page.
"use strict";
(() => {
  const period = 2000;
  const timeout = 12000; // A job's page may wait ten seconds for agents.
  const [live, follow, notice] = ["live", "follow", "stale"].map((id) => document.getElementById(id));
  const title = document.title;

  // Changes as little as possible: what has an id and is the same stays, and so do focus, selection and scrolling.
  const update = (now, next) => {
    if (now.isEqualNode(next)) return;
    const children = [...next.children];
    const byId = children.length > 0 && children.every((c) => c.id);
    const texts = [...next.childNodes].some((n) => n.nodeType === Node.TEXT_NODE && n.data.trim());
    const single = children.length === 1 && now.children.length === 1 && now.firstElementChild.localName === children[0].localName;
    if (texts || !(byId || single)) {
      if (now.localName === next.localName && sameShape(now, next)) {
        sync(now, next);
        return;
      }
      if (now === live) now.replaceChildren(...next.childNodes);
      else if (now.open) now.replaceChildren(...next.childNodes); // open details stay open
      else now.replaceWith(next);
      return;
    }
    attributes(now, next);
    if (single && !byId) {
      update(now.firstElementChild, children[0]);
      return;
    }
    let at = now.firstElementChild;
    for (const child of children) {
      const have = [...now.children].find((c) => c.id === child.id);
      if (!have) {
        now.insertBefore(child, at);
        continue;
      }
      if (have !== at) now.insertBefore(have, at);
      at = have.nextElementSibling;
      update(have, child);
    }
    while (at) {
      const gone = at;
      at = at.nextElementSibling;
      gone.remove();
    }
  };

  const sameShape = (a, b) => a.childNodes.length === b.childNodes.length &&
    [...a.childNodes].every((n, i) => n.nodeName === b.childNodes[i].nodeName);

  const sync = (now, next) => {
    attributes(now, next);
    [...now.childNodes].forEach((n, i) => {
      const m = next.childNodes[i];
      if (n.nodeType === Node.TEXT_NODE) {
        if (n.data !== m.data) n.data = m.data;
      } else if (n.nodeType === Node.ELEMENT_NODE) {
        update(n, m.cloneNode(true));
      }
    });
  };

  const attributes = (now, next) => {
    for (const name of now.getAttributeNames()) if (!next.hasAttribute(name) && name !== "open") now.removeAttribute(name);
    for (const name of next.getAttributeNames()) if (now.getAttribute(name) !== next.getAttribute(name)) now.setAttribute(name, next.getAttribute(name));
  };

  const show = (next) => {
    const focused = document.activeElement;
    update(live, next);
    // An element loses the focus when it is moved or replaced.
    if (focused && document.activeElement !== focused) (focused.isConnected ? focused : document.getElementById(focused.id))?.focus({ preventScroll: true });
    document.dispatchEvent(new Event("shown"));
  };

  // Shows why the page is out of date, or with "" that it is live.
  let updated = new Date();
  const setProblem = (problem) => {
    if (!problem) updated = new Date();
    const reason = notice.querySelector("span");
    if (reason.textContent !== problem) reason.textContent = problem; // A screen reader repeats each change.
    notice.hidden = !problem;
    document.title = problem ? "Out of date: " + title : title;
    document.querySelector("main").ariaDisabled = problem ? "true" : null;
    for (const button of document.querySelectorAll("button")) button.disabled = Boolean(problem);
    follow.textContent = `${problem ? "Not live" : "Live"}, last updated at ${updated.toLocaleTimeString(undefined, { timeZoneName: "short" })}.`;
  };

  const refresh = async () => {
    const response = await fetch(location.href, { signal: AbortSignal.timeout(timeout) });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    const next = page.getElementById("live");
    if (!next) throw new Error("a proxy has answered in place of the coordinator");
    if (response.status >= 500) return setProblem(page.getElementById("message").textContent);
    // The job is gone, or the browser's login has ended or changed. Nothing of the old page may stay.
    if (!response.ok || page.body.dataset.login !== document.body.dataset.login) return location.reload();
    show(next);
    setProblem("");
  };

  // A hidden page costs nothing.
  let busy = false, timer;
  const poll = async () => {
    if (busy || document.hidden) return;
    busy = true;
    clearTimeout(timer);
    await refresh().catch(() => setProblem("The coordinator does not answer."));
    busy = false;
    timer = setTimeout(poll, period);
  };
  document.addEventListener("visibilitychange", poll);
  setProblem("");
  timer = setTimeout(poll, period);

  document.querySelector("main").addEventListener("click", (e) => { if (!notice.hidden && e.target.closest("a")) e.preventDefault(); });

  // A double click sends one request.
  let sent = -Infinity;
  document.addEventListener("submit", (e) => {
    if (e.timeStamp - sent < 1000) e.preventDefault();
    sent = e.timeStamp;
  });
})();
