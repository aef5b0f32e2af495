import { act, finish, look, wrong } from "./common.mjs";
import { awaitState, button, expect, openPanel, refresh } from "./panel_common.mjs";

const owner = await openPanel();
const { page, context } = owner;
const form = (tab, name) => tab.getByRole("form", { name, exact: true });
const pause = async () => JSON.parse(await act("status")).owner.pause;
const setting = async (key) => JSON.parse(await act("policy")).settings.find((s) => s.key === key).value;
const buttonPlaces = () => page.evaluate(() =>
  JSON.stringify([...document.querySelectorAll("[aria-labelledby=state] button")].map((b) => {
    const { x, y, width } = b.getBoundingClientRect();
    return b.checkVisibility() && [x, Math.round(y + scrollY), width];
  })));

// Clicks twice at one place, the second time after the page has changed.
const clickTwice = async (name, changed) => {
  await button(page, name).scrollIntoViewIfNeeded();
  const { x, y, width, height } = await button(page, name).boundingBox();
  await page.mouse.click(x + width / 2, y + height / 2);
  await changed();
  const answered = page.waitForResponse((r) => r.request().method() === "POST");
  await page.mouse.click(x + width / 2, y + height / 2);
  await answered;
};

const expectInView = async (notice) => {
  for (const y of [1e6, 500, 0]) {
    await page.evaluate((y) => scrollTo(0, y), y);
    const box = await page.locator(notice).boundingBox();
    if (box.y < 0 || box.y + box.height > page.viewportSize().height + 1) wrong(`${notice} is out of view when the page is scrolled to ${y}`);
  }
};

const save = async (tab, name, label = "Save") => {
  await button(form(tab, name), label).click();
  await form(tab, name).getByText(label === "Save" ? "You have set this." : "IT has set this.").waitFor();
};

expect("the header", await page.locator("header").textContent(), /Müller & Co/);
await awaitState(page, "Working");
await look(owner, "panel-working");
await page.setViewportSize({ width: 480, height: 900 });
const work = page.getByRole("region", { name: "Table of current work" });
expect("a long name wraps", await work.evaluate((e) => e.scrollWidth <= e.clientWidth), true);

// No button moves, in the narrow window in which texts wrap most, and a double click weakens nothing.
await page.setViewportSize({ width: 390, height: 700 });
await page.locator("#settings summary").click();
const places = await buttonPlaces();
await button(page, "I have read this").click();
await page.locator("footer").waitFor();
await clickTwice("Pause 1 hour", () => awaitState(page, "Paused"));
expect("the page after Pause", await page.locator(".reason").innerText(), /^Paused by the owner until (?![^]*Work may use)/);
expect("a double click on Pause", (await pause())?.stopped, false);
await clickTwice("Stop all jobs", () => page.locator(".why", { hasText: /^Paused by the owner$/ }).waitFor());
expect("a double click on Stop", JSON.stringify(await pause()), '{"until":null,"stopped":true}');
expect("the buttons while paused", await buttonPlaces(), places);

// A refresh keeps the open details, the focus and the scrolling of a table.
await page.getByText("What was decided").click();
const history = page.getByRole("region", { name: "Table of jobs that ran here" });
await history.evaluate((e) => (e.scrollLeft = 40));
const second = await context.newPage();
await second.goto(page.url());
await button(second, "Resume").click();
await awaitState(second, /Wa|Wo/);
expect("the page after Resume", await second.locator(".why").textContent(), /^(?!Paused)/);
await awaitState(page, /Wa|Wo/);
expect("the focus and the details", await page.evaluate(() => document.activeElement.parentElement.open), true);
expect("the scrolling", await history.evaluate((e) => e.scrollLeft), 40);

// A pause that cannot be saved applies, and a reload repeats nothing.
await act("break saving");
await button(page, "Pause 1 hour").click();
await page.getByText("applies now, but only until the agent restarts").waitFor();
await awaitState(page, "Paused");
expect("the buttons with a message", await buttonPlaces(), places);
await act("repair saving");
await button(second, "Resume").click();
await button(second, "Resume").and(second.locator(":disabled")).waitFor();
await page.reload();
expect("the message after a reload", await page.locator("#problem").textContent(), "");
expect("the pause after a reload", await pause(), null);
await act("pause");

// Two tabs change different settings, and a refresh keeps what is being typed.
for (const tab of [page, second]) await tab.locator("#settings summary").click();
await page.getByLabel("Monday").fill("18:00-07:00");
await form(second, "Cores").getByRole("combobox").selectOption("Half");
await save(second, "Cores");
await form(second, "Sleep").getByRole("combobox").selectOption("No, it sleeps as usual");
await save(second, "Sleep");
await refresh(page);
await form(page, "Sleep").getByText("You have set this.").waitFor();
expect("the other tab's cores", await form(page, "Cores").getByRole("combobox").inputValue(), "50%");
await button(form(page, "Hours"), "Save").click();
await page.getByText("is not within one day").waitFor();
expect("refused input", await page.getByLabel("Monday").inputValue(), "18:00-07:00");
await expectInView("#problem");
await look(owner, "panel-settings");
await page.getByLabel("Monday").fill("18–24");
await second.getByLabel("Tuesday").fill("none");
await save(second, "Hours");
await Promise.all([page.waitForResponse((r) => r.request().method() === "POST"), button(form(page, "Hours"), "Save").click()]);
expect("the hours of both tabs", await setting("hours"), "{sun: 00:00-24:00, mon: 18:00-24:00, tue: none}");
expect("the cores", await setting("away.cores"), "50%");
expect("keep_awake", await setting("keep_awake"), "false");
await save(page, "Hours", "Undo my change");
expect("Monday after the undo", await page.getByLabel("Monday").inputValue(), "all");
await act("set one core");
await refresh(page);
await form(page, "Cores").getByRole("option", { name: "As it is set now: 1", selected: true }).waitFor({ state: "attached" });
await second.close();
await page.locator("#settings summary").click();

// Without scripts, the forms work too.
const plain = await openPanel({ javaScriptEnabled: false });
await button(plain.page, "Pause 1 hour").click();
await plain.page.locator(".why", { hasText: "Paused by the owner until" }).waitFor();
await plain.page.locator("#settings summary").click();
await save(plain.page, "Cores");
await plain.context.close();

const expectOutOfDate = async (notice) => {
  await page.locator(notice).waitFor();
  await expectInView(notice);
  expect("the state", await page.locator("h1").textContent(), "Unknown");
  expect("enabled buttons", await page.locator("button:enabled").count(), 0);
  await look(owner, "panel-" + notice.slice(1));
};

// A Resume that a hung agent gets late does not overtake the Stop after it.
await button(page, "Resume").and(page.locator(":enabled")).waitFor();
await act("hang");
const stopSent = page.waitForRequest("**/stop");
await page.evaluate(() => { // in one task, so that no notice disables the buttons in between
  document.querySelector("button.go").click();
  for (const until = Date.now() + 5; Date.now() < until;); // Clicks are ordered by their milliseconds.
  document.querySelector("button.stop").click();
});
await stopSent;
await expectOutOfDate("#hung");
await act("continue");
await page.locator("#hung").waitFor({ state: "hidden" });
await page.getByText("All jobs are stopped.").waitFor();
expect("the pause after a hang", JSON.stringify(await pause()), '{"until":null,"stopped":true}');
await look(owner, "panel-paused");

await act("restart");
await expectOutOfDate("#gone");
expect("the decisions after a restart", await act("why"), /nobody uses this PC[^]*the agent was stopped/);

// The old tab still polls a port that any program may take, and cookies ignore ports.
const reopened = await context.newPage();
await reopened.goto(await act("link"));
await awaitState(reopened, "Paused");
expect("the chart after a restart", await reopened.locator("rect.ours").count() > 0, true);
expect("the cookies that the old tab sends", (await context.cookies(page.url())).length, 1);

await act("crash");
expect("the decisions after a crash", await act("why"), /^(?![^]*nobody uses this PC)[^]*no record of the time before/);

await finish();
