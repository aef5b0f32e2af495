import { act, finish } from "./common.mjs";
import { awaitState, button, expect, openPanel } from "./panel_common.mjs";

const { page } = await openPanel();
await awaitState(page, "Working");
await button(page, "Pause until I resume").click();
await awaitState(page, "Paused");
await act("await frozen");
await button(page, "Resume").click();
await act("await thawed");
await awaitState(page, "Working");

// This owner cannot read the state folder, so only the socket shows that the agent still runs.
await act("hang");
expect("gridagent pause during a hang", await act("pause"), /the agent does not answer/);
await act("continue");

await finish();
