import type { Lessor } from "@etcd-ts/store";
import { expect, test } from "vitest";
import type { Clock } from "../env.js";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { Leases, type RenewOutcome } from "./leases.js";

test("a lease whose revocation is committed, but not applied here yet, is not renewed", () => {
  let exists = true;
  const waiting: ((reached: boolean) => void)[] = [];
  const renew = () => (exists ? { kind: "renewed", ttl: 60 } : { kind: "leaseNotFound" });
  const leases = new Leases({
    clock: { now: () => 0 } as Clock,
    expiryClock: { now: () => 0 },
    isBeingRevoked: () => true,
    scheduler: {} as never,
    counts: new MemberMetrics({ extensive: false }),
    lessor: { isPrimary: true, exists: () => exists, renew, extend: () => {} } as unknown as Lessor,
    isLeader: () => true,
    confirmLeadership: (done) => done(true),
    waitApplied: (_timeoutMs, done) => void waiting.push(done),
    clearRemainingTtl: () => {},
    forward: undefined,
  });
  const answers: RenewOutcome[] = [];
  leases.renew(7n, (answer) => answers.push(answer));
  exists = false;
  for (const applied of waiting) applied(true);
  expect(answers).toEqual([{ refusal: "leaseNotFound" }]);
});

test("forwarded renewals count as unanswered until the leader gives a result or changes, or a minute has passed", () => {
  let [nowMs, term] = [0, 2];
  const waiting = [];
  const forward = { renew: (_id, done) => waiting.push(done) };
  const leases = new Leases({ clock: { now: () => nowMs }, isLeader: () => false, term: () => term, forward });
  for (; nowMs < 4; nowMs++) leases.renew(7n, () => {});
  const results = [{ refusal: "timeout" }, { ttl: 10 }, { refusal: "leaseNotFound" }, { refusal: "timeout" }];
  const since = results.map((result) => {
    nowMs++;
    waiting.shift()(result);
    return leases.unansweredSinceMs;
  });
  expect(since).toEqual([0, 6, 7, 7]);
  term = 3;
  expect(leases.unansweredSinceMs).toBeUndefined();
  [nowMs, term] = [60_008, 2];
  expect(leases.unansweredSinceMs).toBeUndefined();
  leases.renew(7n, () => {});
  waiting.shift()({ refusal: "timeout" });
  leases.renew(7n, () => {});
  waiting.shift()({ ttl: 10 });
  expect(leases.unansweredSinceMs).toBeUndefined();
});
