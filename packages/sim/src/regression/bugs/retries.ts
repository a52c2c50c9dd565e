/** Safe retries: one bug for each rule of docs/internals/retries.md. */

import type { Overrides } from "../../options.js";
import type { Bug } from "../bug.js";
import { small } from "../recorded-runs.js";

const retrying: Overrides = { ...small, clients: 2, retriers: 6, requestsPerSecond: 10, leases: false };
const losingLeaders: Overrides = {
  ...retrying,
  faultIntervalMs: 700,
  leaderChance: 0.8,
  heartbeatMs: 20,
  electionMs: 100,
};

export const retriesBugs: readonly Bug[] = [
  {
    name: "retry-applied-again",
    history: "etcd 14890: a client repeats a write whose response was lost, and it is applied twice",
    file: "server/src/retries/deduplicator.ts",
    find: "const record = this.#records.get(id.name);",
    replace: 'const record = this.#records.get("");',
    replay: { seed: 1, overrides: retrying },
  },
  {
    name: "retry-misses-unapplied",
    history: "the leader looks for a repeat among the applied entries only",
    file: "server/src/retries/deduplicator.ts",
    find: 'if (this.#unapplied.has(id.name)) return "unapplied";',
    replace: "",
    replay: { seed: 1, overrides: { ...retrying, faults: ["disk-slow"] } },
  },
  {
    name: "bound-proposal-passed-on",
    history: "a proposal that is bound to a term is appended in a later one, after its member has proposed it again",
    file: "server/src/consensus/proposal-queue.ts",
    find: "if (message.logTerm !== 0 && (lead !== id || term !== message.logTerm)) return;",
    replace: "",
    replay: { seed: 18, overrides: { ...losingLeaders, retriers: 0, clients: 12, faults: ["pause"] } },
  },
  {
    name: "proposed-again-after-snapshot",
    history: "a member proposes a write again whose entry it has not seen because a snapshot replaced it",
    file: "server/src/consensus/proposals.ts",
    find: "this.#waiting.filter(({ term }) => term > 0)",
    replace: "this.#waiting.filter(() => false)",
    unitTest: "server/src/consensus/repeated-proposals.test.ts",
    replay: undefined,
  },
  {
    name: "evicted-id-looks-new",
    history: "a repeat whose record was evicted is taken for a new write",
    file: "server/src/retries/deduplicator.ts",
    find: "return positionIndex >= this.#records.forgottenIndex(name);",
    replace: "return true;",
    replay: { seed: 1, overrides: { ...retrying, writeRecordBytes: 3000 } },
  },
  {
    name: "id-looks-new-after-restart",
    history: "a leader whose records begin after a client's position takes its repeat for a new write",
    file: "server/src/retries/deduplicator.ts",
    find: "if (positionIndex < this.#since.index || positionRevision < this.#since.revision) return false;",
    replace: "",
    replay: {
      seed: 6,
      overrides: { ...retrying, members: 1, faults: ["kill"], snapshotCount: 10, snapshotCatchupEntries: 50 },
    },
  },
  {
    name: "refused-retry-not-done",
    history: "etcd 18424: the refusal of a retry is reported as if no attempt had been applied",
    file: "client/src/caller.ts",
    find: "throw signal?.aborted === true ? abortReason(signal) : withOutcome(error, state.outcome);",
    replace: "throw error;",
    replay: { seed: 1, overrides: { ...retrying, writeRecordBytes: 3000 } },
  },
  {
    name: "kept-response-unread",
    history: "a member where nobody waits for a transaction records its response without the ranges",
    file: "server/src/consensus/applier.ts",
    find: "this.#options.keptRangeBudget = this.#ports.entryBegins(entry);",
    replace: "this.#ports.entryBegins(entry);",
    replay: { seed: 2, overrides: retrying },
  },
  {
    name: "refused-entry-hides-next",
    history: "a leader forgets the id of an unapplied entry when an earlier one is refused for its token",
    file: "server/src/retries/deduplicator.ts",
    find: "if (this.#unapplied.get(id.name) === index)",
    replace: "",
    unitTest: "server/src/retries/deduplicator.test.ts",
    replay: undefined,
  },
  {
    name: "proxy-ends-doubt",
    history: "the SDK believes a proxy that disowns an attempt which it has forwarded",
    file: "client/src/write-attempts.ts",
    find: "!error.wasSent ||",
    replace: "error.unprocessed ||",
    replay: { seed: 2, overrides: { ...retrying, writeRecordBytes: 3000 } },
  },
  {
    name: "position-for-rewritten-key",
    history: "a member gives a position although a proxy has replaced the key",
    file: "server/src/rpc/retries.ts",
    find: 'call.header(keyHeader) === (sentKey || "-")',
    replace: "call.header(keyHeader) !== undefined",
    replay: { seed: 5, overrides: retrying },
  },
  {
    name: "write-with-rewritten-key",
    history: "a member takes an attempt whose key a proxy has replaced, although it left the call for a position alone",
    file: "server/src/rpc/retries.ts",
    find: "if (isRewritten(context))",
    replace: "if (false)",
    replay: { seed: 1, overrides: retrying },
  },
  {
    name: "grant-repeated-without-id",
    history: "the SDK repeats a lease grant that has no id",
    file: "client/src/lease.ts",
    find: "id }, write, call);",
    replace: "id }, sessionWrite, call);",
    replay: { seed: 2, overrides: retrying },
  },
  {
    name: "revocation-repeated-without-id",
    history: "the SDK repeats a revocation that has no id, and ends the lease of the next owner",
    file: "client/src/lease.ts",
    find: "{ id: checkId(id) }, write, options);",
    replace: "{ id: checkId(id) }, sessionWrite, options);",
    replay: { seed: 1, overrides: retrying },
  },
];
