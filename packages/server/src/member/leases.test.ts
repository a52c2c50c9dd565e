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
