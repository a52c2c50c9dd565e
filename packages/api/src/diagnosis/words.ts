/** The English texts of findings and their remedies. The console adds translations. */

import { certificateCause } from "./certificate-causes.js";
import { salvageWords } from "./damage-advice.js";
import type { CertificateFault } from "./progress-view.js";
import { type ResourceWords, resourceWords } from "./resource-words.js";

/** Follows each step that gives a member a new data directory. An old log would bring the old state back. */
const moveLog = "If it has a --wal-dir, move that aside too, before it starts.";

export const diagnosisWords = {
  resourceTexts: resourceWords as ResourceWords,
  foundNoMember:
    "No endpoint serves /debug/vars and /metrics. Check that the members are running, and check the --endpoints and certificates given to etcd console. Its log has the errors.",
  foundOtherCluster: (member: string, clusterId: string): string =>
    `There are two clusters: ${member} reaches a member of cluster ${clusterId} that has the same --join token or certificates.`,
  emptyFormerMember: (memberId: string): string =>
    `A process waits with the files of member ${memberId} of that cluster, and logs "this member waits". If this cluster has the data that you need, stop that process, move its data directory aside, and start it again. ${moveLog} Otherwise stop this cluster, and start that process once with --unsafe-rejoin.`,
  foundSplit: (member: string, other: string): string =>
    `There are two clusters with one ID: ${member} reaches ${other}, which runs apart from it. Clients that use both see different data.`,
  foundDuplicate: (member: string): string =>
    `A second process runs under the ID of ${member}, on a copy of its data. Acknowledged writes can be lost.`,
  foundCopyHeld: (member: string): string =>
    `A process with the data of ${member} waits at another peer URL, and takes no part in the cluster.`,
  foundOtherToken: (member: string, others: string): string =>
    `${member} has another join token than ${others}. It serves clients, but a leader admits only new members that have the leader's token.`,
  foundOtherName: (member: string, others: string): string =>
    `${member} has another cluster name than ${others}. It serves clients, but a member that has lost its data may be unable to rejoin.`,
  foundNoQuorum: (up: number, voters: number, quorum: number): string =>
    `${up} of ${voters} voting members ${up === 1 ? "is" : "are"} reachable, and a quorum needs ${quorum}. Writes and linearizable reads fail.`,
  foundRefusing: (members: string): string =>
    `The TLS handshake fails with ${members}. Such a member may be running, so do not count it as lost.`,
  foundRefusingMajority:
    "They are a majority of the voters, and may be serving other clients. No other member has a leader.",
  foundNoLeader:
    "Enough members are running, but none is the leader, so writes fail. An election normally takes a few seconds.",
  lastLeaderWas: (member: string, term: number): string => `The last leader was ${member}, in term ${term}.`,
  lastVoteWas: (member: string, term: number): string =>
    `The last leader is not known; the last vote, in term ${term}, was for ${member}.`,
  foundIsolated: (member: string): string =>
    `The cluster has a leader, but ${member} is not following it. Clients must use another member.`,
  foundCorrupt: (member: string | undefined): string =>
    `CORRUPT alarm: ${member === undefined ? "the members' data differs" : `the data of ${member} is damaged or differs from the others'`}.`,
  foundDisputed: (members: string): string =>
    `The members' data differ, as found by ${members}. No majority says which version is right, so every version is kept, and members may give different results.`,
  foundNoSpace: (member: string): string =>
    `NOSPACE alarm: ${member} has exceeded its quota. The cluster accepts only reads and deletes.`,
  foundUnreachable: (member: string): string => `${member} is unreachable.`,
  foundNotMember: (member: string): string =>
    `${member} is no member of this cluster, but still runs with its old data. The voters were restored without it, or it was removed. Clients that use it fail or read old data.`,
  foundDemoted: (member: string): string =>
    `The last recovery is not finished: ${member} was a voter, and is still a learner. It does not vote, and refuses most requests.`,
  foundWaiting: (member: string): string => `${member} runs without usable data, and waits to rejoin the cluster.`,
  foundQuarantined: (member: string): string =>
    `${member} is quarantined: its data is damaged, and it refuses reads and writes. Clients must use other members.`,
  foundUnstarted: (member: string): string => `${member} was added but has never started.`,
  foundUnresponsive: (member: string, peers: string): string =>
    `${member} is not responding, although its peers still have connections to it: ${peers}.`,
  foundDisconnected: (member: string, peer: string): string =>
    `${member} has no connection to ${peer}, although both are running.`,
  foundBehind: (member: string, entries: string): string => `${member} is ${entries} log entries behind.`,
  foundReplicaLagging: (member: string, seconds: number): string =>
    `The replica ${member} is ${seconds} s behind the leader, so its clients wait or fail. Check its connection to the leader, its disk and its CPU.`,
  foundReplicaDisk: (member: string): string =>
    `The replica ${member} is short of disk space, so it serves no clients. Free some space or enlarge its disk, and it serves again by itself.`,
  foundReplicaMemory: (member: string): string =>
    `The replica ${member} is short of memory, so it serves no clients. Give it more (the container's limit, or --memory-limit-bytes), or delete keys and compact.`,
  foundBackupLagging: (member: string, seconds: number): string =>
    `The continuous backup of ${member} is ${seconds} s behind, and may not be restorable. Check its log and the backup store.`,
  foundBackupNotCurrent: (member: string, history: string): string =>
    `A restore would not take the backups of ${member} (history ${history}): they are not the current ones, or another history may have replaced them.`,
  foundRestoreFlags: (member: string): string =>
    `A restore with the flags of ${member} would not bring back the cluster's present state.`,
  foundOtherStore: (member: string): string =>
    `The leader's backups do not arrive in the store of ${member}, although both have the same --backup-url. A restore from that store would give old data or none.`,
  foundBackupsDiffer: (flag: string, groups: string): string =>
    `These groups of members differ in ${flag}: ${groups}. The backups therefore depend on who leads. Give all members the same value.`,
  foundBackupFailing: (member: string): string => `The last scheduled backup of ${member} failed. Its log says why.`,
  foundBackupMissing: (member: string): string =>
    `The continuous backup has stopped, because the leader ${member} has no --backup-url.`,
  foundSlowDisk: (time: string): string =>
    `WAL fsync latency is ${time}. Every write waits for it; it should be below 10 ms.`,
  foundStalled: (member: string, time: string): string =>
    `${member} stalled for ${time} in the last few minutes. Long stalls cause leader elections; give it more CPU time.`,
  foundNoProgress: (leader: string): string =>
    `Most voters have completed no linearizable read or no write for two election timeouts, although ${leader} leads.`,
  foundSlowProgress: (leader: string): string =>
    `Requests on most voters wait for over two election timeouts. The leader ${leader} is slow, or the cluster is overloaded.`,
  foundOverloaded: (member: string, calls: string): string =>
    `${member} is overloaded, and refuses calls that it cannot serve within their deadline: ${calls}.`,
  overloadedCalls: {
    writes: "writes and lease grants",
    ranges: "lists",
    gets: "gets",
    "sign-ins": "sign-ins with passwords",
  },
  foundSlowLog: (member: string, time: string): string =>
    `The last writes to the WAL of ${member} took about ${time} each, several times as long as on the other members.`,
  foundPaused: (member: string, share: string): string =>
    `${member} did not run or respond for ${share} of the time that it was watched, unlike the other members.`,
  foundSlowLink: (member: string, peers: string): string =>
    `Messages between ${member} and ${peers} are many times slower than between other members. The link probably loses packets or has little bandwidth.`,
  foundLargeLost: (member: string, peers: string): string =>
    `Small messages pass between ${member} and ${peers}, but large ones do not. The likely cause is a wrong MTU, or else heavy packet loss or very little bandwidth.`,
  foundDiverged: (members: string, ahead: string): string =>
    `The members' data differ: at the same log index, the revision is lower on ${members} than on ${ahead}. They were probably restored from different snapshots.`,
  foundStrangers: (member: string, callers: number, requests: number): string =>
    `${member} has refused ${requests} requests from ${callers === 1 ? "a member" : `${callers} members`} of another cluster, which takes it for one of its own. It may have started with an empty data directory, and founded a cluster by itself.`,
  foundCertificateRefused: (member: string, peer: string, fault?: CertificateFault): string =>
    `TLS connections from ${member} to the peer port of ${peer} fail, ${certificateCause(member, peer, fault)}.`,
  foundClockAhead: (member: string, peer: string, seconds: number): string =>
    `The clock of ${member} is ${seconds} s ahead of that of ${peer}.`,
  foundClockBehind: (member: string, peer: string, seconds: number): string =>
    `The clock of ${member} is ${seconds} s behind that of ${peer}.`,
  moveLeaderAway: (leader: string, member: string): string =>
    `${leader} leads, so this affects the other members' clients. Make ${member} the leader. If that fails and all other voters run, stop ${leader} until another member leads.`,
  restoreOneVersion: (member: string): string =>
    `Restore every voter from one of those files (docs/operations/restore.md), and add any replicas again. That of ${member} has the most writes.`,
  foundOverdue: {
    read: (member: string, time: string): string =>
      `${member} has completed no linearizable read for ${time}, so its clients wait or fail.`,
    proposal: (member: string, time: string): string =>
      `Writes have waited on ${member} for ${time}, and it has applied nothing in that time.`,
    log: (member: string, time: string): string =>
      `A write to the WAL of ${member} has not ended for at least ${time}. Its disk probably hangs.`,
    database: (member: string, time: string): string =>
      `A write to the database of ${member} has not ended for ${time}. The disk of its data directory probably hangs.`,
    renewal: (member: string, time: string): string =>
      `${member} has had no response to its forwarded lease renewals for ${time}. Its clients may lose their leases.`,
    expiry: (member: string, time: string): string => `The leader ${member} has not let leases expire for ${time}.`,
  },
  restoreQuorum: (needed: number, members: string): string =>
    `Restart or reconnect at least ${needed} of: ${members}. Keep their data directories; the cluster then recovers by itself and loses nothing. To check them:`,
  restartIsUseless: (members: string): string =>
    `Restarting does not help members that run without usable data: ${members}.`,
  quorumNeedsData:
    "The quorum cannot return without them. If their data directories still exist, for example on a volume that is not mounted, start them on those, which loses nothing. If you are restoring a backup, they log why they wait, such as an old log in --wal-dir or a replica that still runs. Otherwise take the next step. To check them:",
  compareCommits: (members: string, survivor: string): string =>
    `The commit index of ${members} is not known here. Compare it with that of ${survivor} before the next step, and recover from the member with the highest (docs/incidents/quorum.md).`,
  /** For a command with a variable that its step does not explain. */
  setVariable: {
    MEMBER_URL: "Set MEMBER_URL to the client URL of each such member in turn, for example http://10.0.0.2:2379.",
    ENDPOINTS: "Set ENDPOINTS to the client URLs of the members that the command is for.",
    PEER_URL: "Set PEER_URL to the peer URL of the other member.",
    PEER_URLS: "Set PEER_URLS to the member's peer URLs.",
    NAME: "Set NAME to the member's name.",
    DATA_DIR: "Set DATA_DIR to the member's data directory.",
    REVISION: 'Set REVISION to the current revision, which "etcdctl endpoint status --write-out=json" shows.',
  },
  logPosition: (index: number, revision: number | undefined): string =>
    `index ${index}${revision ? ` (revision ${revision})` : ""}`,
  candidate: (member: string, position: string): string => `${member} at ${position}`,
  checkTakenUrls: (members: string): string =>
    `Other members respond at the peer URLs of ${members}. If those are the restored voters, the processes shown here are no members of their cluster. Run etcdctl doctor with the client URLs of both.`,
  chooseCandidate: (candidates: string): string =>
    `No member is chosen for a recovery, because a restore may have replaced the history of some, and the indexes of two histories cannot be compared. The candidates are: ${candidates}. Leave out those whose data are from before the last restore, and recover from the highest index among the rest (docs/incidents/quorum.md). Keep the files of all until that has succeeded.`,
  startLearners: (members: string): string =>
    `These learners or replicas do not respond, and may have later writes: ${members}. If their data still exist, start them and check the cluster again before you go on.`,
  copyBeforeForcing: (member: string): string =>
    `Only if the unreachable members are lost for good, and not just cut off from here: stop all members. Then copy the files of ${member} on its host.`,
  forceNewCluster: (member: string, position: string): string =>
    `Only in that case: start a new cluster from ${member}, which has the highest known commit index. This loses every write after ${position}, even if it was acknowledged.`,
  recoverFromLearner: (member: string, position: string): string =>
    `Only if the unreachable members are lost for good, and not just cut off from here: restore a new cluster from a snapshot of ${member}, which has the highest known commit index but does not vote. This loses every write after ${position}. Do not use it if the voters were restored after it was added.`,
  keepFiles: (members: string): string =>
    `Keep the data directories and logs of ${members} until the new cluster serves and you have checked its data.`,
  rejoinVoters: ({ isAutomatic }: { readonly isAutomatic: boolean }): string =>
    `Once the new cluster works, restart its member without --force-new-cluster, and ${isAutomatic ? "start" : "add"} the other members with empty data directories. Later writes reuse the revisions of lost ones, so restart clients that watch.`,
  keepVote: (member: string, missing: string): string =>
    `Do not stop ${member} yet: the quorum needs its vote. First bring back ${missing}. To check:`,
  checkLink: (member: string): string =>
    `A member that has just started or joined needs some seconds to connect. If it lasts, check firewalls, peer certificates and the MTU. On the host of ${member}, this must respond. With peer TLS, add --cacert, --cert and --key with its peer files:`,
  updateUrls: (member: string): string =>
    `Only if ${member} has moved and no longer runs at its old peer URL, set PEER_URLS to its new ones:`,
  moveLeaderToJoin: (leader: string, member: string): string =>
    `The leader ${leader} runs without --join, so it adds no member. Make ${member} the leader:`,
  noLeaderWithJoin: (leader: string): string =>
    `The leader ${leader} runs without --join, so it adds no member, and no other voter with it can take over. Restart the voters one by one as etcd-ts with --join.`,
  steps: {
    recover:
      "Only if the unreachable members are lost for good, and not just cut off from here: print the plan of a recovery, which changes nothing. With --apply, the command carries it out, and loses every write that had not reached the survivors (docs/incidents/quorum.md).",
    useUsualEnvironment: "Run this on its host, in its usual directory and environment.",
    addUsualFlags: "Add its usual flags, or add ETCD_FORCE_NEW_CLUSTER=true to its variables.",
    copyLog: "If it has a --wal-dir, copy that directory too, and keep the setting.",
    saveRunning:
      "Keep it running, and save the snapshot. If that needs a password, read its data directory instead (docs/operations/go-members.md).",
    saveStopped: "Stop it, and make the snapshot from its data directory, on its host.",
    addLogFlag: "If it has a --wal-dir, add that flag.",
    repairStore:
      "Check that the member reaches its bucket or directory, that its credentials are valid, and that there is space. Its log has the whole error. The backup goes on by itself once the store works (docs/incidents/backups.md).",
    readBackupLog: "Look for the reason in its log, and look that up in docs/incidents/backups.md.",
    beginHistory:
      'Only if it logs "has backups of cluster" after you have restored a snapshot: set BACKUP_URL to its --backup-url or --backup-dir, and begin a new history. Add --recipient if the backups are encrypted. Check again after its next backup.',
    clearVoters: "Stop all members. On each voter of the new cluster, move aside any old data directory and --wal-dir.",
    restoreVoters:
      "Restore that file on each, with its NAME, DATA_DIR, PEER_URLS and any --wal-dir. INITIAL_CLUSTER lists these voters as NAME=PEER_URL, and NEW_TOKEN is one new word for all of them. Then start them with their usual flags.",
    rejoinLearners:
      'Add each replica again with "etcdctl member add --learner", and start it with an empty data directory and --replica.',
    moveFilesAside: "Before a member joins again, move aside its old data directory and any --wal-dir.",
    addFormerLearner: `Stop it, and move its data directory aside. ${moveLog} Keep those files until you are sure that this cluster has all the writes that you need. Then add it again, and start it with the settings that the command prints.`,
    needsReplicaFlag: "Also give it --replica.",
    mayNeedReplicaFlag: "If it is a replica, also give it --replica.",
    leaveNeighbour:
      "If the other cluster is meant to exist and has only got a member's address, leave both running. Correct DNS, or start a new member at another address, and give each cluster its own --initial-cluster-token. Otherwise take the next step.",
    chooseCluster:
      "Stop the clients, and find out which side has the data that you need. Stop the processes of the other side and move aside their data directories and any --wal-dir, which may hold acknowledged writes. Then add those machines again with empty data directories.",
    emptyCopy: `If it runs on a copy, stop it and move its data directory aside. Then start it again, or not at all. ${moveLog}`,
    compareCopy: `The member is the only voter, so the waiting process may be the original, and may hold writes that the member lacks. To go on from its files, stop the member and start that process once with --unsafe-rejoin. Otherwise stop it and move its data directory aside. ${moveLog}`,
    alignToken:
      "Give all members the same secret in their --join-token-file, and restart those whose file has changed since their start, one at a time. If you are changing the token, finish those restarts.",
    alignName:
      "Give all members the same --initial-cluster-token or, if none has that flag, the same --join. Restart those that you have changed, one at a time. If you are changing one of these flags, finish those restarts.",
    disarmAfterRecovery:
      "The new cluster keeps the alarms of the old one, also those of removed members, and refuses writes until they are disarmed. Once it serves and the alarm's cause is removed, disarm them. For NOSPACE, run doctor again to see how to free space.",
    replaceByHand: `Or replace it by hand: stop it and run this command. While that waits, start the member with an empty data directory and the settings that it prints, in place of the --join flags. ${moveLog}`,
    checkHandshake:
      "Check --cacert, --cert and --key, the names in --endpoints, and whether a certificate has expired (docs/incidents/connections.md). If the member is lost for good and another server has its address, see docs/incidents/quorum.md.",
    checkPeers:
      "If it lasts, check the connections in the table of members, and each member's log for slow disks. To see every member's state:",
    makeRoom:
      'Delete keys that you do not need, or raise --quota-backend-bytes on all voters and replicas (the memory limit, if the member logs "memory quota exceeded"). If you delete keys, repeat this check, because the revision in the next step must include the deletion.',
    reclaim: "Discard all history, and reclaim the space:",
    disarm: "Disarm the alarm:",
    repairCopying: "It is repairing itself with a copy from another member, and will serve again. Check its disk.",
    repairWaiting:
      "It repairs itself as soon as a healthy member sends it a copy. Go on only if its log says that none can.",
    replaceQuarantined: `Stop it, move its data directory aside and check its disk. Then replace it, and start it with the settings that the second command prints. ${moveLog}`,
    removeRunning: "The quorum needs its vote, so remove it while it still runs:",
    addAgain: `Stop it, move its data directory aside and check its disk. Then add it again, and start it with the settings that this prints. ${moveLog}`,
    awaitHistory: "Wait. The history becomes current when the one that it comes from has shown no life for 20 seconds.",
    chooseHistory:
      "If this cluster is a drill or a copy, give it another backup location. If it has lost its data, restore a backup (docs/operations/restore.md). Only if it has the data that you want to keep, set BACKUP_URL to its --backup-url or --backup-dir, and make its history current:",
    removeRestoreChoice:
      "Remove --restore-history, --restore-revision and --restore-time, and restart the members one at a time.",
    shareStore:
      "Make --backup-url lead to the same storage on every machine. For a directory, check that it is mounted, also on the leader.",
    correctRestoreStore: "Set --restore-from to the --backup-url, or remove it, and restart the members one at a time.",
    correctRestoreIdentity:
      "Put the private key of a --backup-recipient into the --restore-identity-file, or remove that flag.",
    salvage: `No other voter can supply the data, so ${salvageWords.save}. Then ${salvageWords.restore} (docs/operations/salvage.md). If the members have a --wal-dir, give it to both commands, and move the old log aside between them.`,
    disarmRepaired:
      'If the member has since logged "repaired the database", or you have run "etcdutl verify --accept-damage", disarm the CORRUPT alarm and skip the other steps. Do the same if you have removed the member that had the wrong data. After --accept-damage, write the keys that it listed again.',
    useLearner:
      "The only voter may repair itself from a healthy learner, so start any that is down. Go etcd sends no copy: stop such a learner, and start this release on its data directory. Go on only if the voter is still damaged then.",
    compareHashes: "Compare the members' hashes:",
    startMissingVoters:
      "Start the members that are down, with their data. If that gives a version a majority, the others repair themselves. This finding can outlast a repair until every member has responded or is removed. To check them:",
    chooseVersion:
      "If no version has a majority, compare the hashes, and then the keys, and decide which version is right.",
    compareKeptVersion:
      "If all members respond with equal hashes, a snapshot has replaced the other version, which is in member/lmdb-N.kept of the member that reports it. Compare its keys (docs/incidents/damaged-data.md), disarm the alarm, write the wrong keys again, remove that directory, and restart that member.",
    compareBeforeRecovery:
      "The members' data differ. A recovery keeps only one member's version, which may be the wrong one. If the voters are lost for good, compare the versions before you go on (docs/incidents/damaged-data.md#the-data-differ-and-the-quorum-is-lost).",
    keepVoters:
      "Do not remove or replace a voter while the hashes differ, because the remaining voters could then outvote the right version. If a member runs Go etcd or etcd-ts 0.1.0, stop it and start this release on its data directory before the next step.",
    disarmAfterCopy: 'Wait until each of them logs "repaired the database". Then disarm the alarm, if there is one:',
    discardVersion:
      "If the hashes differ, stop all members that have a wrong version. On each, set DATA_DIR and move the database away, but not the log. Only then start them: they copy the right version.",
    replaceCorrupt: `If the alarm stays, replace the member whose hash differs, and start it with an empty data directory. ${moveLog}`,
    restart:
      "Check its process and network. If it is restarted with its data directory, it catches up by itself. To check it:",
    replace:
      "If its log says that its data is lost or damaged, docs/operations/replace.md says how it joins again with an empty data directory.",
    replaceAutomatically: `Only if its data is lost or stays damaged: stop it, move its data directory aside and start it again with --join. It rejoins by itself under a new ID. ${moveLog}`,
    rejoins:
      "It rejoins by itself under a new ID, and needs no restart, provided that it has the same --join and --initial-cluster-token as the others. If it goes on waiting, its log says what for.",
    checkProcess: "It may be frozen or overloaded, or not reachable from here. To check it:",
    checkLeader: "Check the leader's network, disks and CPU. If the next leader does no better, reduce the load.",
    checkMember: "Unless it is only catching up, check its log, its disks, its CPU and its link to the leader.",
    checkDisk: "Check its disk and the kernel's log. It goes on by itself when the write ends.",
    findLoad: "Find the client that sends most, and slow it down or give it a quota:",
    checkSlowDisk: "Check its disk, and what else uses that disk. A write should take under 10 ms.",
    checkNewConnections: "Check that it can open new connections to the leader's peer URL, and check the leader's log.",
    checkCpu: "Check its CPU limit, its disks, swapping, and what else runs on its host.",
    checkBandwidth: "Check the packet loss, the bandwidth and the other traffic between the peer URLs.",
    checkMtu:
      "Compare the MTU of the hosts with that of each tunnel and switch between their peer URLs. If they agree, check the packet loss and the bandwidth.",
    saveVersions: "Stop the clients, and save each version of the data:",
    leaveOwnCluster:
      "Run doctor on another machine of the cluster that you expect. If that lists this member too, stop this member and its clients, and keep its data directory, which has the writes since its start. Then replace it in that cluster (docs/operations/replace.md, or kubeadm.md).",
    correctStrangers:
      'If this cluster is meant to exist, correct the member list of the other one, or stop its members. The log has their addresses, under "refused a request of a peer".',
    checkPeerCertificates:
      'Look for "rejected connection" in the logs of both, which gives the reason (docs/incidents/connections.md).',
    synchronizeClocks:
      "Synchronize the clocks. Consensus does not depend on them, but certificates, signed tokens and the times of backups do.",
    finishRecovery:
      'Unless "etcdctl recover" is still running, finish the recovery. This only promotes the former voters:',
    moveLeaderToBackup: "Make a member that has the flag the leader:",
    addBackupFlag: "Give --backup-url to all members. Go etcd has no such flag, so the backup stops whenever it leads.",
    startOrRemove: "Start it with --initial-cluster-state=existing. Or remove it:",
  },
};

export type DiagnosisWords = typeof diagnosisWords;
