// Visits every page of the web UI: the keyboard gets everywhere, a page follows its job, and it says the same without scripts.
import { readFileSync } from "node:fs";
import { act, finish, keyboard, look, open, settings, wrong } from "./common.mjs";

// Links expire, so all are opened first.
const alice = await open(settings.submitter, { expectedErrors: /status of 40[04]/ });
const olga = await open(settings.operator);
const plain = await open(settings.plain, { javaScriptEnabled: false });

if (new URL(alice.page.url()).pathname !== "/jobs/" + settings.job) wrong(`the link of a job leads to ${alice.page.url()}`);
await look(alice, "job", "/jobs/" + settings.job);
if (!(await alice.page.locator("#failures pre").first().textContent()).trim()) wrong("no standard error of a unit that failed");
if (await alice.page.locator("#shards table").isVisible()) wrong("shards are shown before the details are opened");
await alice.page.goto(alice.base + "/jobs/" + settings.waiting);
await alice.page.locator("#why").getByText("native programs are not allowed").waitFor();
await alice.page.locator("#shards summary").click();
await look(alice, "waiting");

// Results: a unit's image is shown, its HTML stays text or is downloaded, and so are the job's table and files.
await alice.page.goto(alice.base + "/jobs/" + settings.plots);
await alice.page.getByRole("link", { name: "Browse the units" }).click();
await alice.page.waitForURL("**/units");
await alice.page.waitForFunction(() => document.querySelector(".preview img")?.naturalWidth > 0);
await look(alice, "units");
const downloads = async (start, name) => {
  const [download] = await Promise.all([alice.page.waitForEvent("download"), start()]);
  if (await download.failure() || !name.test(download.suggestedFilename())) wrong(`the download of ${download.suggestedFilename()} failed, or is not ${name}`);
  return readFileSync(await download.path(), "utf8");
};
await downloads(() => alice.page.getByRole("link", { name: "Download the table" }).click(), /^plot-\w{12}\.csv$/);
await downloads(() => alice.page.getByRole("link", { name: "Download all files" }).click(), /^plot-\w{12}\.zip$/);
await alice.page.getByLabel("Unit number").fill("1");
await alice.page.keyboard.press("Enter");
await alice.page.waitForFunction(() => document.querySelector("#images img")?.naturalWidth === 256);
if (!(await alice.page.locator("#stdout pre").textContent()).startsWith("<script>")) wrong("a unit's output is not shown as text");
await look(alice, "unit");
// Navigating ignores the link's download attribute, so only the response's headers keep the browser from rendering the file.
await downloads(() => alice.page.getByRole("link", { name: "report.html" }).evaluate((a) => { location.href = a.href; }), /^report\.html$/);

// Units that write HTML and an image have no rows, so the page asks what to join.
await look(alice, "choose-rows", `/jobs/${settings.plots}/rows.csv`);
await alice.page.getByRole("link", { name: "report.html" }).waitFor();

// All 32 failures can be found, and the rows of result.csv are those that gridctl joins.
await alice.page.goto(`${alice.base}/jobs/${settings.rows}/`);
await alice.page.locator("#failures pre").getByText("Error: 1 is odd", { exact: true }).waitFor();
await alice.page.getByText(`gridctl retry ${settings.rows.slice(0, 12)} --wait`).waitFor();
for (const start of [
  () => alice.page.getByRole("link", { name: "Download the joined rows" }).click(),
  async () => {
    await alice.page.getByRole("link", { name: "List all 32 failed units" }).click();
    await alice.page.getByLabel("Result file to join").fill("*.csv");
    await alice.page.keyboard.press("Enter");
  },
]) {
  const joined = await downloads(start, /^rows-\w{12}-partial-rows\.csv$/);
  if (joined !== settings.joined || !joined.includes("62,62,3844")) wrong(`the joined rows are ${JSON.stringify(joined)}`);
}
const failed = await alice.page.locator(".units tbody th").allTextContents();
if (failed.map((text) => text.slice(5)).join() !== Array.from({ length: 32 }, (_, n) => 2 * n + 1).join()) wrong(`the failed units are ${failed}`);
await look(alice, "failed-units");

await look(alice, "unknown-job", "/jobs/000000");
await look(alice, "jobs", "/jobs");
await look(alice, "pool", "/pool");
await keyboard(alice, "/jobs");
await keyboard(alice, "/pool");

if (await olga.page.locator("h1").textContent() !== "Overview") wrong(`a link without a job leads to ${olga.page.url()}`);
await olga.page.locator("#chart canvas").waitFor();
await olga.page.locator("#running").getByText("needs-native").waitFor();
await olga.page.locator("#problems").getByText("has 1 failed unit").waitFor();
await look(olga, "overview");
await look(olga, "operator-pool", "/pool");

// A double click asks a machine once. Reloading and going back and forth ask nothing.
await olga.page.locator("#machines tbody a").first().click();
await olga.page.getByRole("button", { name: "Ask the machine" }).dblclick();
await olga.page.getByText("Certificate expires").waitFor();
await olga.page.reload();
await olga.page.getByRole("link", { name: "Harvest" }).click();
await olga.page.waitForURL("**/harvest");
await olga.page.goBack();
await olga.page.getByText("Certificate expires").waitFor();
const inspections = await act("count inspections");
if (inspections !== "1") wrong(`the machine was asked ${inspections} times`);
await look(olga, "machine");
await olga.page.goto(olga.base + "/jobs?q=" + encodeURIComponent("no such job"));
await look(olga, "nothing");

// The harvest: a submitter's is small and their own; an operator's has all, and a chart whose bars are there in both themes.
await look(alice, "harvest", "/harvest");
if ((await alice.page.content()).includes("planted-")) wrong("a submitter sees others' harvest");
await look(olga, "operator-harvest", "/harvest");
const rows = (id) => olga.page.locator(`#${id} tbody tr`).count();
if (await rows("heat") < 30 || await rows("days") > 32 || await rows("shares") !== 21) wrong("the harvest has not 30 days and 21 lines of submitters");

// The accounts have forty days, and the page has the figures of gridctl savings. The grid is running, so they may need another try.
const differences = async () => {
  const savings = await act("savings");
  await olga.page.reload();
  const text = (await olga.page.locator("#sum").innerText()).replaceAll("\u202f", "");
  return [
    [/Harvested\s+(\S+)/, /total +(\S+)/],
    [/Useful share\s+(\S+)/, /total .* (\S+) %/],
    [/idle time harvested: (\S+)/, /idle time harvested: (\S+)/],
    [/Offered\s+(\S+)/, /UTILISATION\s+(\S+)/],
    [/Utilisation\s+(\S+)/, /UTILISATION\s.* (\S+) %/],
    [/Energy\s+(\S+)/, /KWH.*?total +(\S+)/s],
    [/Saved (\S+)/, /SAVED.*?total +\S+ +(\S+)/s],
  ].map(([onPage, inTable]) => [onPage, text.match(onPage)[1], savings.match(inTable)[1]]).filter(([, a, b]) => a !== b);
};
for (let tries = 1, found; (found = await differences()).length > 0; tries++) {
  if (tries === 60) {
    wrong(`the page and gridctl savings differ: ${found.join("; ")}`);
    break;
  }
  await olga.page.waitForTimeout(700);
}
await olga.page.locator("#chart canvas").waitFor();
const bars = () => {
  const canvas = document.querySelector("#chart canvas"), probe = document.createElement("canvas").getContext("2d", { willReadFrequently: true });
  const rgb = (name) => {
    probe.fillStyle = getComputedStyle(document.documentElement).getPropertyValue(name).trim();
    probe.fillRect(0, 0, 1, 1);
    return [...probe.getImageData(0, 0, 1, 1).data].join();
  };
  const copy = document.createElement("canvas");
  [copy.width, copy.height] = [canvas.width, canvas.height];
  const context = copy.getContext("2d");
  context.drawImage(canvas, 0, 0);
  const data = context.getImageData(0, 0, copy.width, copy.height).data, seen = new Set();
  for (let i = 0; i < data.length; i += 4) seen.add(`${data[i]},${data[i + 1]},${data[i + 2]},${data[i + 3]}`);
  return ["--offered", "--used", "--useful"].every((name) => seen.has(rgb(name)));
};
for (const theme of ["dark", "light"]) { // it follows the theme without being loaded anew
  await olga.page.emulateMedia({ colorScheme: theme });
  await olga.page.waitForFunction(bars).catch((e) => wrong(`the chart, ${theme}: its bars are not there: ${e.message}`));
}
await olga.page.locator("#chart .u-over").hover();
const told = await olga.page.locator("#chart p", { hasText: "offered" }).textContent();
if (!/^\w{3} \d+ \w{3}: offered [\d\u202f.]+, used [\d\u202f.]+, useful [\d\u202f.]+$/.test(told)) wrong(`the chart says of a day: ${told}`);
await keyboard(olga, "/harvest");

// A page that is open follows what happens, and keeps the keyboard's place.
await olga.page.goto(olga.base + "/jobs");
await olga.page.locator("#follow", { hasText: "Live" }).waitFor();
await olga.page.locator("#q").focus();
await act("submit another job");
await olga.page.getByText(settings.later).waitFor();
if (await olga.page.evaluate(() => document.activeElement.id) !== "q") wrong("a change of the page took the keyboard's place");

// Without scripts the same is there.
await plain.page.goto(plain.base + "/jobs");
if (!(await plain.page.content()).includes(settings.later)) wrong("without scripts the job is not there");
await plain.page.goto(plain.base + "/harvest");
if (await plain.page.locator("#heat tbody tr").count() < 30 || await plain.page.locator("#chart").isVisible()) wrong("without scripts the harvest is not there, or an empty chart is");
await plain.page.goto(plain.base + "/jobs");
if (!(await plain.page.locator("#follow").innerText()).includes("reload the page")) wrong("without scripts nothing says how to see newer numbers");

// An agent that stops turns off in the open list of machines, and the overview names it.
await olga.page.goto(olga.base + "/pool");
await act("stop an agent");
await olga.page.locator("#machines td").getByText("off", { exact: true }).and(olga.page.locator("td:nth-child(2)")).waitFor();
await olga.page.goto(olga.base);
await olga.page.locator("#problems").getByText(/the always-on agent on .* is off/).waitFor();

await finish();
