import { expect, test } from "vitest";
import { WatchStreams } from "./watch-streams.js";

test("lagging watchers are ranked by revisions, and then by unread bytes", () => {
  const streams = new WatchStreams();
  const lags = { a: [1, 900], b: [5, 1], c: [2, 0], d: [3, 0], e: [5, 2] };
  for (const [user, [behind, queuedBytes]] of Object.entries(lags)) {
    streams.open(
      { queuedBytes, watchers: () => [{ key: "k", state: "unsynced", minRevision: 11 - behind }] },
      user,
      "",
    );
  }
  expect(streams.laggingTask(10, 2, { left: 100 }).next().value).toMatchObject([
    { user: "e", revisionsBehind: 5 },
    { user: "b", revisionsBehind: 5 },
  ]);
});
