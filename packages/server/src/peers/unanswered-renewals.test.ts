import { expect, test } from "vitest";
import { UnansweredRenewals } from "./unanswered-renewals.js";

test("forwarded renewals count as unanswered until the leader gives a result or changes, or a minute has passed", () => {
  let [nowMs, term] = [0, 2];
  const waiting = [];
  const unanswered = new UnansweredRenewals({ clock: { now: () => nowMs }, term: () => term });
  const renew = () => waiting.push(unanswered.countRenewal(() => {}));
  for (; nowMs < 4; nowMs++) renew();
  const results = [{ refusal: "timeout" }, { ttl: 10 }, { refusal: "leaseNotFound" }, { refusal: "timeout" }];
  const since = results.map((result) => {
    nowMs++;
    waiting.shift()(result);
    return unanswered.sinceMs;
  });
  expect(since).toEqual([0, 6, 7, 7]);
  term = 3;
  expect(unanswered.sinceMs).toBeUndefined();
  [nowMs, term] = [60_008, 2];
  expect(unanswered.sinceMs).toBeUndefined();
  renew();
  waiting.shift()({ refusal: "timeout" });
  renew();
  waiting.shift()({ ttl: 10 });
  expect(unanswered.sinceMs).toBeUndefined();
});
