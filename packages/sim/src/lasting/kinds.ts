/** The faults that last while liveness is judged. faults.ts brings them about. */

/** Faults of one member. The clients of the others must be served. */
export const memberFaults = [
  "large-packets-out",
  "large-packets-in",
  "packet-loss",
  "cut-link",
  "thin-link",
  "stopped-often",
  "stopped-long",
  "database-hangs",
  "wal-hangs",
  "wal-slow",
  "cannot-send",
  "cannot-receive",
  "flapping-link",
] as const;

/** Conditions of a healthy cluster. Its leader must stay. */
export const slowConditions = [
  "slow-disks",
  "erratic-disks",
  "slow-databases",
  "saturated-links",
  "lossy-links",
  "short-of-cpu",
  "distant-leader",
  "distant-members",
] as const;

export type LastingFault = (typeof memberFaults)[number] | (typeof slowConditions)[number];
