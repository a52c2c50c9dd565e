/** Every regression bug, by subsystem. */

import type { Bug } from "./bug.js";
import { applyBugs } from "./bugs/apply.js";
import { diskBugs } from "./bugs/disk.js";
import { everythingBugs } from "./bugs/everything.js";
import { leasesBugs } from "./bugs/leases.js";
import { membershipBugs } from "./bugs/membership.js";
import { networkBugs } from "./bugs/network.js";
import { peerMessagesBugs } from "./bugs/peer-messages.js";
import { permissionsBugs } from "./bugs/permissions.js";
import { raftBugs } from "./bugs/raft.js";
import { readsBugs } from "./bugs/reads.js";
import { repairBugs } from "./bugs/repair.js";
import { replicasBugs } from "./bugs/replicas.js";
import { retriesBugs } from "./bugs/retries.js";
import { watchBugs } from "./bugs/watch.js";

export const bugs: readonly Bug[] = [
  ...diskBugs,
  ...repairBugs,
  ...raftBugs,
  ...readsBugs,
  ...peerMessagesBugs,
  ...retriesBugs,
  ...applyBugs,
  ...watchBugs,
  ...leasesBugs,
  ...membershipBugs,
  ...replicasBugs,
  ...networkBugs,
  ...permissionsBugs,
  ...everythingBugs,
];
