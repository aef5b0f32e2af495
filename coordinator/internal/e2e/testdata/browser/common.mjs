// Shared by the scripts that runBrowser starts; see browser_linux_test.go. A script ends with `await finish()`.
import { chromium } from "playwright-core";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";

export const settings = JSON.parse(readFileSync(process.argv[2], "utf8"));
const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const replies = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

// Reports a problem. The script continues, and the test fails.
export const wrong = (what) => console.log("PROBLEM " + what);

// Runs one of the Go test's actions, waits for its end, and returns its result.
export const act = async (action) => {
  console.log("ACTION " + action);
  return JSON.parse((await replies.next()).value);
};

const browser = await chromium.launch({
  executablePath: settings.chromium,
  args: ["--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync"],
});

// Opens a login link in a new browser profile. Console messages are problems, unless they match expectedErrors.
export const open = async (link, { expectedErrors = /^$/, ...options } = {}) => {
  const context = await browser.newContext(options);
  context.setDefaultTimeout(120000);
  const page = await context.newPage();
  const base = new URL(link).origin;
  page.on("console", (m) => { if (["error", "warning"].includes(m.type()) && !expectedErrors.test(m.text())) wrong(`${page.url()}: console: ${m.text()}`); });
  page.on("pageerror", (e) => wrong(`${page.url()}: ${e.message}`));
  page.on("request", (r) => { if (!r.url().startsWith(base + "/")) wrong(`${page.url()} asks for ${r.url()}`); });
  await page.goto(link);
  if (new URL(page.url()).pathname === "/enter") wrong("the link lets nobody in");
  return { page, context, base };
};

// The policy lets no script in but the page's own; the debugger's are none of the page's.
const violations = async (context, page) => {
  const debug = await context.newCDPSession(page);
  await debug.send("Runtime.evaluate", { expression: await page.evaluate(() => "axe" in window) ? "" : axe });
  await debug.detach();
  return page.evaluate(() => axe.run(document, { resultTypes: ["violations"] }).then((r) =>
    r.violations.map((v) => `${v.id}: ${v.nodes.slice(0, 3).map((n) => n.target).join(", ")}`)));
};

// Shows a page in a light, wide window and in a dark, narrow one. In each, it checks the width, saves a picture, and calls check.
export const pictures = async (page, name, check = async () => {}) => {
  for (const [theme, width] of [["light", 1400], ["dark", 390]]) {
    await page.emulateMedia({ colorScheme: theme });
    await page.setViewportSize({ width, height: 900 });
    await page.locator("h1").waitFor();
    const where = `${name}, ${theme}, ${width} pixels`;
    await page.waitForFunction(() => document.documentElement.scrollWidth <= window.innerWidth).catch((e) => wrong(`${where}: wider than the window: ${e.message}`));
    if (settings.pictures) await page.screenshot({ path: join(settings.pictures, `${name}-${theme}-${width}.png`), fullPage: true });
    await check(where);
  }
};

// Is pictures, and also checks that axe-core finds nothing.
export const look = async ({ page, context, base }, name, path) => {
  if (path) await page.goto(base + path);
  await page.evaluate(() => Object.defineProperty(document, "hidden", { value: true, configurable: true })); // Updates would race with axe.
  await pictures(page, name, async (where) => {
    for (const v of await violations(context, page)) wrong(`${where}: ${v}`);
  });
  await page.evaluate(() => delete document.hidden && document.dispatchEvent(new Event("visibilitychange")));
};

// Tab reaches every link, field and button, shows where it is, and leaves the page again.
export const keyboard = async ({ page, base }, path) => {
  await page.setViewportSize({ width: 1400, height: 900 });
  await page.route("**/live.js*", (route) => route.fulfill({ contentType: "text/javascript" }), { times: 1 }); // updates could change the count
  await page.goto(base + path);
  const wanted = await page.locator("a[href], button, input:not([type=hidden]), [tabindex='0']").count();
  const seen = new Set();
  for (let n = 0; n < wanted + 5; n++) {
    await page.keyboard.press("Tab");
    const at = await page.evaluate(() => {
      const e = document.activeElement;
      if (!e || e === document.body) return null;
      const all = [...document.querySelectorAll("a[href], button, input:not([type=hidden]), [tabindex='0']")];
      return { index: all.indexOf(e), ring: getComputedStyle(e).outlineStyle !== "none" };
    });
    if (!at) break;
    if (!at.ring) wrong(`${path}: focus on element ${at.index} is not to be seen`);
    seen.add(at.index);
  }
  if (seen.size < wanted) wrong(`${path}: the keyboard reaches ${seen.size} of ${wanted}`);
};

export const finish = async () => {
  await browser.close();
  process.exit(0);
};
