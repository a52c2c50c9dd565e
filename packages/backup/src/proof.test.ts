import { bytesFromLatin1, messageBytes } from "@etcd-ts/api";
import { encodeProof, sizeProof } from "@etcd-ts/api/backuppb";
import fc from "fast-check";
import { expect, test } from "vitest";
import { checkKeys, proofOfSnapshot } from "./compare.js";
import { extendedState, ProofBuilder } from "./proof.js";
import { checkState, SpanCheck } from "./proof-check.js";
import { ModelCluster } from "./testing/model.js";

const key = { digestKey: Buffer.alloc(32, 1), salt: Buffer.alloc(16) };
const count = 2000;

function clusterOf(changedAt) {
  const cluster = new ModelCluster();
  for (let i = 0; i < count; i++) cluster.write(`secret-name-${i}`, i === changedAt ? "other" : "secret-value");
  return cluster;
}

/** As continuous backup makes it: a few revisions at a time. */
function shippedProofOf({ records }) {
  let proof = ProofBuilder.of(key, 0).finish(1, undefined);
  for (let at = 0; at < records.length; at += 7) {
    const [builder, part] = [ProofBuilder.after(proof), records.slice(at, at + 7)];
    for (const record of part) builder.add(record);
    proof = builder.finish(part.at(-1).main, undefined);
  }
  return proof;
}

const original = clusterOf(undefined);
const shipped = shippedProofOf(original);
const check = async (cluster, proof) =>
  (await checkKeys(cluster.capture().snapshot, cluster.compactRevision, proof)).kind;

test("a proof stays small, and holds no key and no value", () => {
  const bytes = Buffer.from(messageBytes({ size: sizeProof, encode: encodeProof }, shipped));
  expect([shipped.sample.length, bytes.length < 8000, bytes.includes("secret")]).toEqual([256, true, false]);
});

test("half of any recent range can be checked", () => {
  for (let length = 2; length <= count; length++) {
    const { after, last } = new SpanCheck(shipped.records, shipped.revision - length);
    expect(2 * (last - after) + 1).toBeGreaterThanOrEqual(length);
  }
});

test("one different value among more keys than the sample has is found", async () => {
  const ofSnapshot = await proofOfSnapshot(original.capture(), key);
  expect([await check(original, shipped), await check(original, ofSnapshot)]).toEqual(["confirms", "confirms"]);
  const property = fc.asyncProperty(fc.nat(count - 1), async (changedAt) => {
    const twin = clusterOf(changedAt);
    expect(await check(twin, shipped)).toBe("contradicts");
    twin.compactRevision = twin.revision;
    expect(await check(twin, ofSnapshot)).toBe("contradicts");
  });
  await fc.assert(property, { seed: 1, numRuns: 5 });
});

test("after a compaction of all that was shipped, the sample still recognizes the cluster", async () => {
  const later = original.clone();
  for (let i = 0; i < count / 2; i++) later.write(`secret-name-${i}`, i % 2 === 0 ? "new" : undefined);
  later.compactRevision = later.revision;
  expect(await check(later, shipped)).toBe("confirms");
  later.write(original.records.at(-1).name, "new");
  later.compactRevision = later.revision;
  expect(await check(later, shipped)).toBe("suggests");
});

test("other users contradict a proof, and another time to live of a lease does not", () => {
  const change = (index, bucket, value) => {
    return { index, bucket, key: bytesFromLatin1("k"), existed: false, exists: true, value: bytesFromLatin1(value) };
  };
  const [user, lease] = [change(4, "authUsers", "hash"), change(6, "lease", "60")];
  const first = extendedState(key, { after: 0, last: 5 }, [user]);
  const state = extendedState({ ...key, state: first }, { after: 5, last: 9 }, [lease]);
  const kindOf = (knownAfter, changes) => checkState({ ...key, state }, knownAfter, changes).kind;
  expect(kindOf(0, [user, change(6, "lease", "61"), change(10, "authUsers", "later")])).toBe("silent");
  expect(kindOf(5, [lease])).toBe("silent");
  expect(kindOf(0, [change(4, "authUsers", "other"), lease])).toBe("contradicts");
  expect(kindOf(0, [user])).toBe("contradicts");
});
