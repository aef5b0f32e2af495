// Refreshes the page while it is visible, keeping open details, the keyboard focus and selected text.
"use strict";
(() => {
  const period = 5000;
  const controls = "a[href], button, summary, [tabindex]";
  const label = (e) => e.getAttribute("aria-label") ?? e.textContent;

  const update = (section, next) => {
    const open = [...section.querySelectorAll("details[open] > summary")].map(label);
    for (const details of next.querySelectorAll("details")) details.open = open.includes(label(details.firstElementChild));
    const selection = getSelection();
    if (section.isEqualNode(next) || (!selection.isCollapsed && section.contains(selection.anchorNode))) return;
    const focused = section.contains(document.activeElement) ? label(document.activeElement) : null;
    section.replaceWith(next);
    [...next.querySelectorAll(controls)].find((e) => label(e) === focused)?.focus({ preventScroll: true });
  };

  const refresh = async () => {
    if (document.hidden) return;
    const html = await fetch("/", { signal: AbortSignal.timeout(period) }).then((r) => (r.ok ? r.text() : null)).catch(() => null);
    document.getElementById("stale").hidden = html !== null;
    if (html === null) return;
    const page = new DOMParser().parseFromString(html, "text/html");
    document.title = page.title;
    for (const section of document.querySelectorAll("section")) {
      const next = page.querySelector(`section[aria-labelledby="${section.getAttribute("aria-labelledby")}"]`);
      if (next) update(section, next);
    }
  };

  setInterval(refresh, period);
  document.addEventListener("visibilitychange", refresh);
})();
