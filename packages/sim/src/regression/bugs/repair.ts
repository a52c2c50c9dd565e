/** What a member does about damage in its database. */

import type { Overrides } from "../../options.js";
import type { Bug } from "../bug.js";
import { alone, lagging, small } from "../recorded-runs.js";

const damaged: Overrides = { ...small, faults: ["damage"], faultIntervalMs: 300 };

export const repairBugs: readonly Bug[] = [
  {
    name: "serves-without-database",
    history: "our own: a member that has lost its database rejoins as healthy, and serves what little it has",
    file: "server/src/bootstrap/bootstrap.ts",
    find: "if (placeholder !== undefined) member.startWithoutDatabase(placeholder.cause);",
    replace: "",
    replay: { seed: 1, overrides: { ...damaged, snapshotCount: 10 } },
  },
  {
    name: "database-deleted-as-stray",
    history: "our own: a start that finds no CURRENT deletes the only, intact database as a stray",
    file: "server/src/bootstrap/find-database.ts",
    find: "const names = await listDatabases(disk, member);",
    replace: `if (current === undefined) for (const name of await listDatabases(disk, member)) await disk.remove(member + "/" + name);
      const names = await listDatabases(disk, member);`,
    replay: { seed: 1, overrides: { ...alone, restored: true, faults: ["lose-current"] } },
  },
  {
    name: "damaged-row-served",
    history: "our own: a value whose bytes have changed on disk is served",
    file: "server/src/storage/blocks/tree-reader.ts",
    find: "? undefined : this.#checkedValue(table, leaf, position);",
    replace: "? undefined : leaf.decodeInto(new Uint8Array(leaf.decodedSize), this.#source.codec).value(position);",
    replay: { seed: 2, overrides: { ...damaged, faultIntervalMs: 100 } },
  },
  {
    name: "damaged-row-copied",
    history: "our own: a follower that needs a snapshot receives the damaged value of the leader's database",
    file: "server/src/storage/blocks/tree-reader.ts",
    find: "const areIntact = leaf.areIntact(start, end, this.#source.codec);",
    replace: "const areIntact = true;",
    replay: { seed: 8, overrides: { ...lagging, faults: ["damage", "isolate"], faultIntervalMs: 300 } },
  },
  {
    name: "repair-keeps-configuration",
    history: "a repair skips the membership changes that its copy holds, and Raft never learns of them",
    file: "server/src/consensus/consensus.ts",
    find: "for (const change of confChangesBetween(this.status().confState, confState)) this.#loop.applyConfChange(change);",
    replace: "",
    replay: { seed: 1, overrides: { ...damaged, snapshotCount: 10_000 } },
  },
];
