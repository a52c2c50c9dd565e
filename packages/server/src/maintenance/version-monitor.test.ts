import { InternalField } from "@etcd-ts/api";
import { decodeDowngradeInfoSetRequest } from "@etcd-ts/api/membershippb";
import { expect, test, vi } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { FakeLogger } from "../peers/testing/fake-network.js";
import { VersionMonitor } from "./version-monitor.js";

test("a downgrade ends only when every member is known to run its target", async () => {
  const [clock, logger] = [new FakeClock(), new FakeLogger()];
  const proposed = [];
  const member = {
    ...{ clock, logger, isLeader: true, storageVersion: "3.6.0", onTermBegan: () => {} },
    membership: { clusterVersion: () => "3.6.0", downgrade: () => ({ enabled: true, targetVersion: "3.6.0" }) },
    linearizableRead: (done) => done(undefined),
    propose: (field, bytes, done) => {
      proposed.push([field, decodeDowngradeInfoSetRequest(bytes).enabled]);
      done({ kind: "downgradeInfoSet" });
    },
  };
  const versions = vi.fn().mockRejectedValueOnce("reset");
  for (const other of ["3.7.0", undefined, "3.6.1"]) versions.mockResolvedValueOnce(["3.6.4", other]);
  new VersionMonitor(member, versions).start();
  await clock.advance(8000);
  expect(proposed).toEqual([]);
  await clock.advance(4000);
  expect(proposed).toEqual([[InternalField.downgradeInfoSet, false]]);
  expect(logger.at("warn")).toEqual(["failed to collect the versions of the members: reset"]);
});
