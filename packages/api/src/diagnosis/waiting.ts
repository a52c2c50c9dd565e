/** How a process with `--join` that belongs to no cluster describes itself at its peer port. */

import type { ReportedMember } from "./cluster-state.js";

/** The body of its 503 responses begins with this. It reveals nothing, so a redacted report keeps it. */
export const waitingToJoin = "it runs without usable data, and waits to found or join a cluster";

/** The same for a process that has a member's files, but must not use them as things stand. */
export const heldAtStart = "it takes no part in the cluster, because its identity is in doubt";

/** The member's process runs, but has lost its data. It cannot vote, and a restart does not help it. */
export function isWaiting({ probe }: ReportedMember): boolean {
  return probe.error?.startsWith(waitingToJoin) === true;
}
