// Uses the web UI behind TLS: with two tabs, and while the coordinator hangs and restarts.
import { act, finish, look, open, pictures, wrong } from "./common.mjs";

const expectedErrors = /status of (403|502)/;
const session = await open(await act("link"), { ignoreHTTPSErrors: true, expectedErrors });
const { page, context, base } = session;
const showsJob = (tab) => tab.getByRole("link", { name: "private-name" }).waitFor();
const isLoggedOut = async (tab) => {
  await tab.getByText("You are logged out").waitFor();
  if ((await tab.content()).includes("private-name")) wrong("a tab shows a job after its login has ended");
};
const newTab = async (link) => {
  const tab = await context.newPage();
  await tab.goto(await act(link));
  await tab.goto(base + "/jobs");
  await showsJob(tab);
  return tab;
};

const [cookie] = await context.cookies();
if (!cookie.secure || !cookie.name.startsWith("__Host-")) wrong(`the cookie ${cookie.name} is not bound to TLS`);
await page.goto(base + "/jobs");
await showsJob(page);

// Logging out ends the login in all tabs, even in a tab that was opened with an earlier link and is not live.
await page.getByRole("link", { name: "private-name" }).click();
await page.getByRole("link", { name: "Browse the units" }).click();
await page.waitForURL("**/units");
let newer = await newTab("link");
await page.getByRole("button", { name: "Log out" }).dblclick();
await Promise.all([isLoggedOut(page), isLoggedOut(newer)]);
await look(session, "logged-out");

// An older tab follows a change of the login, and a logout in the newer one.
const link = await act("link");
await page.goto(link);
await page.goto(link);
await look(session, "used-link");
await page.getByRole("link", { name: "Continue" }).click();
await page.getByRole("link", { name: "all jobs" }).click();
newer = await newTab("operator's link");
await page.locator("header").getByText("operator olga").waitFor();
await newer.getByRole("button", { name: "Log out" }).click();
await isLoggedOut(page);

// The page's clock is under control from here on, so that the time until the notice does not depend on the machine's load.
await page.clock.install();
await page.goto(await act("link"));
await page.goto(base + "/jobs");
await page.setViewportSize({ width: 600, height: 250 });
const search = page.getByRole("button", { name: "Search" }), notice = page.getByRole("alert");
const place = JSON.stringify(await search.boundingBox());
const isOutOfDate = async (when) => {
  await notice.getByText("The coordinator does not answer.").waitFor();
  const { y, height } = await notice.boundingBox();
  if (y < 0 || y + height > 250) wrong(`${when}: the notice is out of view`);
  if (await page.locator("button:enabled").count() > 0) wrong(`${when}: a button is enabled`);
  if (await page.locator("main").evaluate((e) => getComputedStyle(e).filter) !== "grayscale(1)") wrong(`${when}: the old state is not greyed`);
  if (!(await page.locator("#follow").textContent()).startsWith("Not live")) wrong(`${when}: the page claims to be live`);
  if (JSON.stringify(await search.boundingBox()) !== place) wrong(`${when}: the notice has moved a button`);
};

await act("freeze");
await page.waitForRequest(base + "/jobs"); // It starts two seconds after the last answer.
await page.clock.runFor(12500);
if (!await notice.waitFor({ timeout: 5000 }).then(() => true, () => false)) wrong("there is no notice 15 s after a hang");
await isOutOfDate("during a hang");
await act("thaw");
await notice.waitFor({ state: "hidden" });
if (await search.isDisabled()) wrong("a button stays disabled after a hang");

await act("stop");
await isOutOfDate("after a stop");
await pictures(page, "out-of-date");
await act("start");
await isLoggedOut(page);
await page.getByText("gridctl open").waitFor();

await finish();
