import fc from "fast-check";
import { expect, test } from "vitest";
import { tryInOrder } from "./candidates.js";
import { compareWith, proofOfSnapshot } from "./compare.js";
import { canFollow, checkPositions, judgeLineage, mayHaveRestarted } from "./lineage.js";
import { ProofBuilder } from "./proof.js";
import { silent } from "./proof-check.js";
import { ModelCluster } from "./testing/model.js";

/** Few names and values, so that different clusters often agree in ids, positions and most of their data. */
const operations = fc.array(
  fc.record({
    kind: fc.constantFrom(
      ...["put", "put", "put", "put", "delete", "compact", "churn", "churn", "full", "changes", "changes"],
      "wipe",
      "twin",
      "restore",
    ),
    at: fc.nat(1),
    name: fc.constantFrom("a", "b", "c"),
    value: fc.constantFrom("1", "2"),
    pick: fc.nat(100),
    /** Whether the writer can read the history: it is in clear, or encrypted to a key that the writer has. */
    isReadable: fc.boolean(),
    timeMs: fc.nat(1e9),
  }),
  { minLength: 20, maxLength: 80 },
);

/** A history whose last file has the cluster's present state. */
async function backedUp(cluster, earlier, { kind, timeMs }) {
  const capture = cluster.capture();
  const isFull = kind === "full" || earlier === undefined || cluster.compactRevision > earlier.position.revision;
  let proof = await proofOfSnapshot(capture, { digestKey: Buffer.alloc(32, 1), salt: Buffer.alloc(16) });
  if (!isFull) {
    const builder = ProofBuilder.after(earlier.header.proof);
    for (const record of cluster.records) if (record.main > earlier.position.revision) builder.add(record);
    proof = builder.finish(cluster.revision, undefined);
  }
  const { position, state, snapshot } = capture;
  const newest = { last: position.revision, origin: { index: position.index }, takenAt: new Date(timeMs) };
  const header = { memberId: 1n, journalId: 0n, end: position, proof };
  const backup = { ...snapshot, chain: { full: newest, changes: [] } };
  const readable = { backup, state, position, header, fullCompactRevision: cluster.compactRevision };
  const fullHeader = isFull ? header : earlier.fullHeader;
  return {
    history: { newest },
    position,
    header,
    fullHeader,
    readable,
    truth: cluster.clone(),
    known: silent,
    supersedes: [],
  };
}

const lineageOf = async (...sources) => judgeLineage(await compareWith(...sources));

const idsAt = (cluster, revision) => [...cluster.liveAt(revision).values()].map(({ id }) => id).sort();

function checkLineage(cluster, { truth }, { kind }) {
  const { revision } = truth;
  const survivors = idsAt(cluster, cluster.compactRevision).filter((id) => idsAt(truth, revision).includes(id));
  const isCompacted = cluster.compactRevision > revision;
  // The model has no terms, so every backup may follow a restart.
  const hasEvidence = !isCompacted || revision === 1 || survivors.includes(truth.records.at(-1).id);
  if (kind === "continues") {
    expect(hasEvidence).toBe(true);
    if (!isCompacted) expect(idsAt(cluster, revision)).toEqual(idsAt(truth, revision));
  }
  const isDescendant =
    truth.records.every((record, i) => cluster.records[i] === record) &&
    cluster.index - truth.index >= cluster.revision - revision &&
    cluster.compactRevision >= truth.compactRevision;
  if (isDescendant) expect(kind).toBe(hasEvidence ? "continues" : survivors.length > 0 ? "related" : "unknown");
}

test("a history is continued by the cluster that has its data, and by no other, whatever can be decrypted", async () => {
  const seen = new Map();
  const property = fc.asyncProperty(operations, async (steps) => {
    const clusters = [new ModelCluster(), new ModelCluster()];
    const states = [];
    let histories = [];
    for (const step of steps) {
      const { kind, at, name, value, pick, isReadable } = step;
      const cluster = clusters[at];
      if (kind === "put" || kind === "delete") cluster.write(name, kind === "put" ? value : undefined);
      else if (kind === "churn") {
        cluster.write(name, value);
        cluster.compactRevision = cluster.revision;
      } else if (kind === "compact")
        cluster.compactRevision = Math.max(cluster.compactRevision, cluster.revision - (pick % 3));
      else if (kind === "twin") clusters[at] = clusters[1 - at].clone();
      else if (kind === "wipe" || kind === "restore") {
        const start = kind === "restore" ? states[pick % states.length] : undefined;
        // Entries without revisions give the new log any length.
        clusters[at] = Object.assign(start?.clone() ?? new ModelCluster(), { index: 3 + pick });
      } else {
        const { best } = await tryInOrder(histories, async (history) => {
          const lineage = await lineageOf(cluster.capture(), history, isReadable ? history.readable : undefined);
          checkLineage(cluster, history, lineage);
          seen.set(`${lineage.kind} ${isReadable}`, true);
          return lineage;
        });
        const continued = best?.kind === "continues" ? best.candidate : undefined;
        const others = histories.filter((history) => history !== continued);
        histories = [await backedUp(cluster, continued, step), ...others];
        states.push(cluster.clone());
      }
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
  expect([...seen.keys()].sort()).toEqual(
    ["continues", "differs", "related", "unknown"].flatMap((kind) => [`${kind} false`, `${kind} true`]),
  );
});

test("an encrypted history without a proof is not continued, however well the positions fit", async () => {
  const cluster = new ModelCluster();
  cluster.write("a", "1");
  const history = { ...(await backedUp(cluster, undefined, { timeMs: 0 })), header: undefined, fullHeader: undefined };
  expect(await lineageOf(cluster.capture(), history, undefined)).toMatchObject({ kind: "unknown" });
  expect(await lineageOf(cluster.capture(), history, history.readable)).toMatchObject({ kind: "continues" });
});

test.each([
  ["the same process", { id: 7n, memberId: 1n, openedIndex: 0 }, "confirms"],
  ["an orderly restart", { id: 9n, earlierIds: [8n, 7n], memberId: 1n, openedIndex: 10 }, "confirms"],
  ["a restart", { id: 8n, memberId: 1n, openedIndex: 10 }, "silent"],
  ["another member", { id: 8n, memberId: 2n, openedIndex: 0 }, "silent"],
  ["a member that began again", { id: 8n, memberId: 1n, openedIndex: 0 }, "contradicts"],
  ["Go etcd", undefined, "silent"],
])("at the same position, %s is judged without data", (_, journal, kind) => {
  const position = { index: 10, term: 2, revision: 5 };
  expect(checkPositions({ position, journal }, { position, header: { memberId: 1n, journalId: 7n } }).kind).toBe(kind);
});

test.each([
  ["Go etcd in the same term", 2, undefined, false],
  ["Go etcd after an election", 3, undefined, true],
  ["another member in the same term", 2, { id: 8n, memberId: 2n }, false],
  ["another process of the member", 2, { id: 8n, memberId: 1n }, true],
])("%s: whether it may have restarted", (_, term, journal, expected) => {
  const end = { position: { index: 10, term: 2, revision: 5 }, header: { memberId: 1n, journalId: 7n } };
  expect(mayHaveRestarted({ position: { index: 20, term, revision: 9 }, journal }, end)).toBe(expected);
});

test("a timer continues its history after a compaction that leaves only older keys, until there is an election", async () => {
  const cluster = new ModelCluster();
  for (const name of "ab") cluster.write(name, "1");
  const history = await backedUp(cluster, undefined, { timeMs: 0 });
  history.position.term = 2;
  cluster.write("b", "2");
  cluster.compactRevision = cluster.revision;
  const kindIn = async (term) => {
    const capture = cluster.capture();
    capture.position.term = term;
    return (await lineageOf(capture, history, undefined)).kind;
  };
  expect([await kindIn(2), await kindIn(3)]).toEqual(["continues", "related"]);
});

const at = (index, term, revision) => ({ index, term, revision });

test.each([
  ["has an entry for each new revision", at(10, 2, 5), at(12, 2, 7), "silent"],
  ["has more new revisions than entries", at(10, 2, 5), at(11, 2, 7), "contradicts"],
  ["has jumped further in its index than in its revision", at(10, 2, 2e13), at(1e13, 9, 2e13 + 1e6), "contradicts"],
  ["has an earlier revision", at(10, 2, 5), at(12, 2, 4), "contradicts"],
  ["has an earlier term", at(10, 2, 5), at(12, 1, 7), "contradicts"],
  ["does not know its index and term", at(10, 2, 5), at(0, 0, 7), "silent"],
  ["follows a backup without an index", at(0, 0, 5), at(1, 2, 7), "silent"],
])("the position of a member that %s, beside a header that cannot be read", (_, end, position, kind) => {
  expect(checkPositions({ position, journal: { id: 7n, memberId: 1n } }, { position: end }).kind).toBe(kind);
});

test("a backup that was taken without a journal does not show that the member has lost data", () => {
  const [position, journal] = [at(10, 2, 5), { id: 7n, memberId: 1n, openedIndex: 0 }];
  expect(checkPositions({ position, journal }, { position, header: { memberId: 1n, journalId: 0n } })).toBe(silent);
});

test("neither the process's own header nor an unreadable one shows a restart", () => {
  const [position, journal] = [at(10, 2, 5), { id: 7n, memberId: 1n }];
  for (const header of [{ memberId: 1n, journalId: 7n }, undefined]) {
    expect(mayHaveRestarted({ position, journal }, { position, header })).toBe(false);
  }
});

test.each([
  [10, 5, true],
  [12, 7, true],
  [11, 7, false],
  [12, 4, false],
])("index %i with revision %i can follow index 10 with revision 5: %s", (index, revision, expected) => {
  expect(canFollow(at(10, 2, 5), at(index, 2, revision))).toBe(expected);
});
