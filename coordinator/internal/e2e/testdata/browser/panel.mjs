import { act, finish, look, open, settings, wrong } from "./common.mjs";

const owner = await open(settings.panel);

// The owner's panel names the organisation, and follows the agent without closing details or moving the focus.
if (!(await owner.page.locator("header").textContent()).includes("Müller & Co")) wrong("the panel does not name the organisation");
await owner.page.getByText("What was decided").click();
await act("pause");
await owner.page.getByRole("button", { name: "Resume", exact: true }).waitFor();
if (!await owner.page.evaluate(() => document.activeElement.parentElement.open)) wrong("refreshing the panel closed details or moved the focus");
await look(owner, "panel", "/?update=no");

await finish();
