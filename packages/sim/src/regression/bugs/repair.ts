/** What a member does about damage in its database. */

import type { Overrides } from "../../options.js";
import type { Bug } from "../bug.js";
import { small } from "../recorded-runs.js";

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
    name: "repair-keeps-configuration",
    history: "a repair skips the membership changes that its copy holds, and Raft never learns of them",
    file: "server/src/consensus/consensus.ts",
    find: "for (const change of confChangesBetween(this.status().confState, confState)) this.#loop.applyConfChange(change);",
    replace: "",
    replay: { seed: 1, overrides: { ...damaged, snapshotCount: 10_000 } },
  },
];
