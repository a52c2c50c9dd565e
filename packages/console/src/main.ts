/** Starts the page. */

import { h, render } from "preact";
import { Cell } from "./basics/cell.js";
import type { ActionOutcome } from "./context.js";
import { type Console, ConsoleContext } from "./context.js";
import { Api } from "./gateway/api.js";
import { Gateway } from "./gateway/gateway.js";
import { StreamSlots } from "./gateway/stream-slots.js";
import { ignoreRepeatedInput } from "./parts/repeated-input.js";
import { Whereabouts } from "./place.js";
import { Preferences } from "./preferences.js";
import { Session } from "./session.js";
import { App } from "./shell/app.js";

const [navigation] = performance.getEntriesByType("navigation") as PerformanceNavigationTiming[];
const isMultiplexed = /^h[23]$/.test(navigation?.nextHopProtocol ?? "");
const slots = new StreamSlots(isMultiplexed ? undefined : new BroadcastChannel("etcd-console-watches"));
document.addEventListener("freeze", () => slots.releaseAll());
// The page is at `…/console/`, and the gateway is beside it.
const api = new Api(new Gateway(new URL("../v3/", location.href.replace(/#.*/, "")).href), slots);
const session = new Session(api);
const console: Console = {
  api,
  session,
  openedRevision: new Cell(0),
  whereabouts: new Whereabouts(),
  preferences: new Preferences(),
  drafts: new Map(),
  outcomes: new Cell<readonly ActionOutcome[]>([]),
  undoing: new Cell<ActionOutcome | undefined>(undefined),
};
let draftsUser: string | undefined;
session.access.subscribe(() => {
  const access = session.access.value;
  if (access.kind !== "signed-in") return;
  if (draftsUser !== undefined && draftsUser !== access.user) console.drafts.clear();
  draftsUser = access.user;
});
ignoreRepeatedInput();
addEventListener("hashchange", () => void session.checkAccess());
addEventListener("beforeunload", (event) => {
  if (console.drafts.size > 0) event.preventDefault();
});
const end = api.position.subscribe(() => {
  console.openedRevision.value = api.position.value?.revision ?? 0;
  end();
});

const root = document.getElementById("console");
if (root !== null) {
  render(h(ConsoleContext.Provider, { value: console, children: h(App, {}) }), root);
  void session.run(new AbortController().signal);
}
