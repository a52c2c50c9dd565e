/** Permissions: ways around them, and members that do not agree on them. */

import type { Bug } from "../bug.js";
import { alone, small } from "../recorded-runs.js";

/** Keys that are not written again at once, so that leases have some. */
const attached = { clients: 8, keys: 30 } as const;
const changing = { users: true, clients: 12, requestsPerSecond: 20, keys: 3, leases: true } as const;

export const permissionsBugs: readonly Bug[] = [
  {
    name: "nested-operations-unjudged",
    history: "CVE-2026-33343: a transaction within a transaction may do everything",
    file: "store/src/auth/authorize.ts",
    find: "const reason = request === undefined ? undefined : refuseOperation(standing, request, leases);",
    replace:
      'const reason = request === undefined || request.kind === "requestTxn" ? undefined : refuseOperation(standing, request, leases);',
    replay: { seed: 1, overrides: { ...alone, ...changing } },
  },
  {
    name: "previous-value-unjudged",
    history: "CVE-2026-44283: a put shows the value before it to who may only write",
    file: "store/src/auth/authorize.ts",
    find: 'refuseKey(standing, "write", key) ?? (put.prevKv ? refuseKey(standing, "read", key) : undefined);',
    replace: 'refuseKey(standing, "write", key);',
    replay: { seed: 2, overrides: { ...alone, ...changing } },
  },
  {
    name: "attachment-unjudged",
    history: "CVE-2026-44283: who attaches a key to a lease may then delete the lease's other keys",
    file: "store/src/auth/authorize.ts",
    find: "if (refused !== undefined || put.lease === 0n) return refused;",
    replace: "return refused;",
    replay: { seed: 39, overrides: { ...alone, ...changing, ...attached } },
  },
  {
    name: "revocation-unjudged",
    history: "CVE-2026-33413: anybody revokes leases, and their keys go",
    file: "store/src/apply/state-machine.ts",
    find: 'const reason = this.#auth.refuseLease(this.#span, "write", id, this.#leases);',
    replace: "const reason = undefined;",
    replay: { seed: 5, overrides: { ...alone, ...changing, ...attached } },
  },
  {
    name: "open-end-unjudged",
    history: "GHSA-xg4h-6gfc-h4m8: who may read a key may read and watch everything behind it",
    file: "store/src/auth/authorize.ts",
    find: "const { lo, hi } = latin1Range(key, rangeEnd);",
    replace: 'const { lo, hi } = latin1Range(key, rangeEnd === "\\0" ? "" : rangeEnd);',
    replay: { seed: 1, overrides: { ...alone, ...changing } },
  },
  {
    name: "watch-outlives-permission",
    history: "etcd 3.7 goes on sending events to a watcher that may not read the keys any more",
    file: "server/src/rpc/watch.ts",
    find: "if (permissions === auth.permissions) return;",
    replace: "return;",
    replay: { seed: 1, overrides: { ...alone, ...changing } },
  },
  {
    name: "permissions-not-restored",
    history: "etcd 14571: a member that got a snapshot judges by the permissions from before it",
    file: "store/src/auth/auth-table.ts",
    find: "this.#rows = new AuthRows(backend); this.#grants.clear();",
    replace: "this.#rows = new AuthRows(backend);",
    unitTest: "sim/src/snapshots.test.ts",
    replay: undefined,
  },
  {
    name: "auth-revision-not-stored",
    history:
      "etcd 11651: after a restart a member has another auth revision than the others, and refuses what they apply",
    file: "store/src/auth/auth-table.ts",
    find: "this.#revision++; this.#rows.revision = this.#revision;",
    replace: "this.#revision++;",
    replay: { seed: 2, overrides: { ...small, ...changing, faults: ["kill"] } },
  },
];
