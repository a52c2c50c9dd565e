/** The parts of the simulator's space in which the recorded runs of the bugs lie, chosen to be cheap and sure. */

import type { Overrides } from "../options.js";

/** Runs that look for a regression bug are short and not too busy; all else is drawn from the seed. */
export const regressionOverrides: Overrides = {
  seconds: 12,
  requestsPerSecond: 5,
  starved: false,
  holdsUpLoop: false,
  heldMsMax: 0,
  headStart: false,
  walBytesMax: 1e9,
  rowStreams: false,
  detachedHashes: false,
  walCatchUpBytesMax: 0,
  retriers: 0,
  replicas: 0,
  coldDisk: false,
  priorities: [],
  takeovers: false,
};

const quiet: Overrides = {
  faults: [],
  operations: [],
  clients: 6,
  valueBytes: 0,
  faultIntervalMs: 1000,
  applyUnitsPerTurn: 3000,
  txnReads: 0,
  renewsRevoked: false,
  users: false,
};

export const alone: Overrides = { ...quiet, members: 1 };

export const small: Overrides = { ...quiet, members: 3 };

/** Followers that fall behind get snapshots. */
export const lagging: Overrides = {
  ...small,
  clients: 16,
  requestsPerSecond: 20,
  snapshotCount: 10,
  snapshotCatchupEntries: 50,
  leaderChance: 0,
};

export const slowWatchers: Overrides = {
  ...alone,
  operations: ["compact"],
  operationIntervalMs: 200,
  clients: 8,
  requestsPerSecond: 10,
  keys: 3,
  watchEventsMax: 1,
  clientBufferBytes: 200,
};
