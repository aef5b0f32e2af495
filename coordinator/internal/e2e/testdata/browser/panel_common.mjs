// Helpers of the tests of the owner's panel.
import { act, open, wrong } from "./common.mjs";

export const expect = (what, got, wanted) => {
  if (wanted instanceof RegExp ? !wanted.test(got) : got !== wanted) wrong(`${what}: got ${JSON.stringify(got)}, expected ${wanted}`);
};

// Opens the panel with a new link. A stopped agent causes errors in the console.
export const openPanel = async (options) => open(await act("link"), { expectedErrors: /Failed to load resource/, ...options });

export const button = (within, name) => within.getByRole("button", { name, exact: true });

export const awaitState = (page, state) => page.getByRole("heading", { level: 1, name: state }).waitFor();

// Makes the page refresh now, as it does when its tab becomes visible.
export const refresh = (page) => page.evaluate(() => document.dispatchEvent(new Event("visibilitychange")));
