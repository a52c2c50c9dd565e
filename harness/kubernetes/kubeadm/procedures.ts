/** The procedures of docs/operations/kubeadm.md. In this order, most go on with the cluster that the one before has left. */

import { renewCertificates, resetLeader, useConsole, useDoctor } from "./administration.js";
import type { Procedure } from "./cluster.js";
import { repair, repairSlowly } from "./damage.js";
import { collectImages, useLoneMember } from "./lone-kubelet.js";
import { move, moveBack } from "./move.js";
import { restoreToTime } from "./point-in-time.js";
import { recoverQuorum } from "./recover.js";
import { moveSingle } from "./single.js";
import { restoreSnapshots } from "./snapshot.js";
import { failUpgrade, restoreCopy, upgrade } from "./upgrade.js";

export const procedures: Readonly<Record<string, Procedure>> = {
  "pinned-image": collectImages,
  "lone-member": useLoneMember,
  init: (cluster) => cluster.create({ size: 3, etcd: "etcd-ts" }),
  doctor: useDoctor,
  console: useConsole,
  certs: renewCertificates,
  reset: resetLeader,
  recover: recoverQuorum,
  "failed-upgrade": failUpgrade,
  "restored-copy": restoreCopy,
  repair,
  "slow-repair": repairSlowly,
  upgrade,
  move,
  "move-back": moveBack,
  "point-in-time": restoreToTime,
  single: moveSingle,
  snapshots: restoreSnapshots,
};
