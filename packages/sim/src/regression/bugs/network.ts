/** Connections between members that fall silent without an end. */

import type { Overrides } from "../../options.js";
import type { Bug } from "../bug.js";
import { lagging } from "../recorded-runs.js";

/** Snapshots are of many pieces, and connections fall silent now and then. */
const silentSnapshots: Overrides = {
  ...lagging,
  faults: ["silence"],
  faultIntervalMs: 300,
  keys: 40,
  valueBytes: 20_000,
};

export const networkBugs: readonly Bug[] = [
  {
    name: "silent-receiver-awaited",
    history: "our own: a snapshot on a connection that had gone silent was waited for, and its follower got no other",
    file: "server/src/peers/silence.ts",
    find: "else this.#controller.abort(new SilenceError(limitMs));",
    replace: "",
    unitTest: "sim/src/snapshots.test.ts",
    replay: undefined,
  },
  {
    name: "silent-sender-awaited",
    history: "our own: a snapshot whose sender had fallen silent kept every later one out",
    file: "server/src/storage/snapshot/reception.ts",
    find: "this.#interrupt = reject; pieces.next().then(resolve, reject);",
    replace: 'pieces.next().then(resolve, (error) => error.name === "SilenceError" || reject(error));',
    unitTest: "server/src/storage/snapshot/received-snapshots.test.ts",
    replay: { seed: 100, overrides: silentSnapshots },
  },
];
