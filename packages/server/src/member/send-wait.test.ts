import { expect, test } from "vitest";
import { afterSendBacklog } from "./send-wait.js";

/** Returns after how many iterations of 10 ms the read goes on. */
function iterations(call, sentPerIteration) {
  const deferred = [];
  let count = 0;
  let isResumed = false;
  const sending = { connectionSentBytes: 7, ...call };
  afterSendBacklog({ now: () => 10 * count, defer: (check) => deferred.push(check) }, sending, () => {
    isResumed = true;
  });
  for (; !isResumed; deferred.shift()()) {
    count++;
    sending.connectionSentBytes += sentPerIteration;
  }
  return count;
}

const kibibyte = 1024;

test.each([
  ["has nothing ahead of it", { timeoutMs: 3000, connectionUnsentBytes: 256 * kibibyte }, 0, 0],
  ["has no deadline", { connectionUnsentBytes: 9000 * kibibyte }, 256 * kibibyte, 0],
  ["is behind responses that leave", { timeoutMs: 3000, connectionUnsentBytes: 2816 * kibibyte }, 256 * kibibyte, 10],
  ["is behind responses that its client does not read", { timeoutMs: 3000, connectionUnsentBytes: 1e7 }, 0, 4],
  ["would wait for over a third of its deadline", { timeoutMs: 3000, connectionUnsentBytes: 1e7 }, 1, 99],
])("the wait of a read that %s", (_, call, sentPerIteration, expected) => {
  expect(iterations(call, sentPerIteration)).toBe(expected);
});
