import { bytesFromLatin1, latin1FromBytes } from "@etcd-ts/api";
import { Membership, MemoryBackend, readApplied } from "@etcd-ts/store";
import { expect, test } from "vitest";
import type { MemberState } from "../member/member-parts.js";
import { followClusterVersion, refuseNewerData } from "./restore-state.js";

const key = bytesFromLatin1("storageVersion");

test.each([
  ["3.7.0", "3.6.0", "3.6.0"],
  // Not agreed on yet.
  ["3.7.0", "3.0.0", "3.7.0"],
  ["3.7.0", undefined, "3.7.0"],
  // Migrated on purpose.
  ["3.6.0", "3.7.0", "3.6.0"],
])("data marked %s of a cluster of version %s are marked %s", (before, clusterVersion, marked) => {
  const backend = new MemoryBackend();
  const membership = new Membership(backend);
  if (clusterVersion !== undefined) membership.setClusterVersion(clusterVersion);
  backend.put("meta", key, bytesFromLatin1(before));
  backend.sealEntry(5, 2);
  followClusterVersion(backend, { machine: { applied: { index: 5, term: 2 } }, membership } as MemberState);
  expect(latin1FromBytes(backend.get("meta", key) ?? key)).toBe(marked);
  expect(readApplied(backend)).toMatchObject({ index: 5, term: 2 });
});

test.each([
  ["3.7.0", "3.7.0", undefined],
  [undefined, undefined, undefined],
  ["3.8.0", "3.7.0", "is not supported"],
  ["3.7.0", "3.8.0", "invalid downgrade"],
])("only newer data are refused: marked %s, cluster version %s", (marked, clusterVersion, message) => {
  const backend = new MemoryBackend();
  if (marked !== undefined) backend.put("meta", key, bytesFromLatin1(marked));
  const check = () => refuseNewerData(backend, { clusterVersion: () => clusterVersion });
  if (message === undefined) expect(check).not.toThrow();
  else expect(check).toThrow(message);
});
