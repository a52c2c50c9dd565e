/** What a member does about damage in its database. */

import type { Overrides } from "../../options.js";
import type { Bug } from "../bug.js";
import { lagging, small } from "../recorded-runs.js";

const damaged: Overrides = { ...small, faults: ["damage"], faultIntervalMs: 300 };

export const repairBugs: readonly Bug[] = [
  {
    name: "damage-skips-entry",
    history: "an entry that meets a damaged row counts as applied, and the member goes on without its effects",
    file: "server/src/consensus/applier.ts",
    find: "if (this.onFailure(error)) { this.halt(); return false; }",
    replace: "if (this.onFailure(error)) return true;",
    replay: { seed: 1, overrides: damaged },
  },
  {
    name: "serves-without-database",
    history: "our own: a member that has lost its database rejoins as healthy, and serves what little it has",
    file: "server/src/bootstrap/bootstrap.ts",
    find: "if (placeholder !== undefined) member.startWithoutDatabase(placeholder.cause);",
    replace: "",
    replay: { seed: 1, overrides: { ...damaged, snapshotCount: 10 } },
  },
  {
    name: "copy-ahead-of-log",
    history: "a repair installs a copy that the member's log does not reach",
    file: "server/src/consensus/consensus.ts",
    find: "return log.term(applied.index) === applied.term && (term >= applied.senderTerm || commit >= applied.index);",
    replace: "return true;",
    replay: { seed: 1, overrides: { ...lagging, faults: ["damage", "kill"], faultIntervalMs: 300 } },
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
