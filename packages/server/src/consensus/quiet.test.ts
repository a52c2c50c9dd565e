import { createMessage, MessageType } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { hasQuietMark, isQuiet, withQuietMark } from "./quiet.js";

test.each([
  [{}, true],
  [{ proposals: 1 }, false],
  [{ watchers: 1 }, false],
  [{ sinceReadMs: 999 }, false],
  [{ sinceReadMs: 1000 }, true],
  [{ quietAfterMs: 0, watchers: 1 }, true],
  [{ quietAfterMs: Number.POSITIVE_INFINITY }, false],
])("a follower with %o is quiet: %s", (facts, expected) => {
  const { proposals = 0, watchers = 0, sinceReadMs = Number.POSITIVE_INFINITY, quietAfterMs = 1000 } = facts;
  const counts = { proposalCount: () => proposals, watcherCount: () => watchers };
  expect(isQuiet({ ...counts, msSinceSerializableRead: () => sinceReadMs }, quietAfterMs)).toBe(expected);
});

test("only an acknowledgement is marked, as release 1.5 expects it", () => {
  const acknowledgement = createMessage({ type: MessageType.appResp, from: 2n, to: 1n, term: 3, index: 7 });
  const heartbeatResponse = createMessage({ type: MessageType.heartbeatResp, context: new Uint8Array(8) });
  expect(withQuietMark(acknowledgement)).toEqual({ ...acknowledgement, rejectHint: 1 });
  expect(withQuietMark(heartbeatResponse)).toEqual(heartbeatResponse);
});

test("the hint of a rejection is neither replaced nor taken for a mark", () => {
  const rejection = createMessage({ type: MessageType.appResp, reject: true, rejectHint: 1 });
  expect([withQuietMark(rejection), hasQuietMark(rejection)]).toEqual([rejection, false]);
});
