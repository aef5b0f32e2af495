// Visits every page of the web UI: the keyboard gets everywhere, a page follows its job, and it says the same without scripts.
import { act, finish, keyboard, look, open, settings, wrong } from "./common.mjs";

// Links expire, so all are opened first.
const alice = await open(settings.submitter);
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
};
await downloads(() => alice.page.getByRole("link", { name: "Download the table" }).click(), /^plots-\w{12}\.csv$/);
await downloads(() => alice.page.getByRole("link", { name: "Download all files" }).click(), /^plots-\w{12}\.zip$/);
await alice.page.getByLabel("Unit number").fill("1");
await alice.page.keyboard.press("Enter");
await alice.page.waitForFunction(() => document.querySelector("#images img")?.naturalWidth === 256);
if (!(await alice.page.locator("#stdout pre").textContent()).startsWith("<script>")) wrong("a unit's output is not shown as text");
await look(alice, "unit");
// Navigating ignores the link's download attribute, so only the response's headers keep the browser from rendering the file.
await downloads(() => alice.page.getByRole("link", { name: "report.html" }).evaluate((a) => { location.href = a.href; }), /^report\.html$/);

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
await olga.page.getByRole("button", { name: /^Look at/ }).first().click();
await olga.page.waitForURL("**/machines");
await look(olga, "machine");
await olga.page.goto(olga.base + "/jobs?q=" + encodeURIComponent("no such job"));
await look(olga, "nothing");

// The harvest: a submitter's is small and their own; an operator's has all, and a chart whose bars are there in both themes.
await look(alice, "harvest", "/harvest");
if ((await alice.page.content()).includes("planted-")) wrong("a submitter sees others' harvest");
await look(olga, "operator-harvest", "/harvest");
const rows = (id) => olga.page.locator(`#${id} tbody tr`).count();
if (await rows("heat") !== 28 || await rows("days") !== 28 || await rows("shares") !== 21) wrong("the harvest has not 28 days and 21 lines of submitters");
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
if (await plain.page.locator("#heat tbody tr").count() !== 28 || await plain.page.locator("#chart").isVisible()) wrong("without scripts the harvest is not there, or an empty chart is");
await plain.page.goto(plain.base + "/jobs");
if (!(await plain.page.locator("#follow").innerText()).includes("reload the page")) wrong("without scripts nothing says how to see newer numbers");

await finish();
