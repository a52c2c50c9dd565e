/** The texts about the cluster's health, and about what to do in an outage. */

import { diagnosisWords as english } from "@etcd-ts/api";
import { both } from "./both.js";

const moveLog = "如果它有 --wal-dir，请在启动前将其一并移走。";

export const healthWords = {
  clusterId: both("Cluster ID", "集群 ID"),
  conditions: both(
    {
      checking: "Checking…",
      healthy: "Healthy",
      degraded: "Degraded",
      stale: "No response",
      noMember: "Unreachable",
      twoClusters: "Two clusters",
      disputed: "Data differ",
      diverged: "Data differ",
      noProgress: "No progress",
      noQuorum: "No quorum",
      noLeader: "No leader",
      isolated: "Isolated",
      corrupt: "Alarm",
      noSpace: "Alarm",
    },
    {
      checking: "检查中…",
      healthy: "健康",
      degraded: "降级",
      stale: "无响应",
      noMember: "无法连接",
      twoClusters: "存在两个集群",
      disputed: "数据不一致",
      diverged: "数据不一致",
      noProgress: "没有进展",
      noQuorum: "失去多数派",
      noLeader: "没有 leader",
      isolated: "已隔离",
      corrupt: "警报",
      noSpace: "警报",
    },
  ),
  verdicts: both(
    {
      checking: "Checking the cluster…",
      healthy: "The cluster is healthy",
      degraded: "The cluster is degraded",
      stale: "The state of the cluster is unknown",
      noMember: "No member is reachable",
      twoClusters: "There are signs of two clusters",
      disputed: "The members' data differ",
      diverged: "The members' data differ",
      noProgress: "The cluster makes no progress",
      noQuorum: "The cluster has lost quorum",
      noLeader: "The cluster has no leader",
      isolated: "This member is cut off from the leader",
      corrupt: "The cluster has detected corrupt data",
      noSpace: "The cluster is out of space",
    },
    {
      checking: "正在检查集群…",
      healthy: "集群运行正常",
      degraded: "集群已降级",
      stale: "集群状态未知",
      noMember: "无法连接任何成员",
      twoClusters: "有迹象表明存在两个集群",
      disputed: "各成员的数据不一致",
      diverged: "各成员的数据不一致",
      noProgress: "集群没有进展",
      noQuorum: "集群已失去多数派",
      noLeader: "集群没有 leader",
      isolated: "本成员与 leader 断开",
      corrupt: "集群检测到数据损坏",
      noSpace: "集群空间已用完",
    },
  ),
  unreachable: both(
    (cause: string) => `The member is not responding (${cause}). The console keeps trying.`,
    (cause) => `该成员没有响应（${cause}），页面会持续重试。`,
  ),
  staleSince: both(
    (time: string) => `The data on this page is stale: it was last confirmed at ${time}.`,
    (time) => `本页数据已过时，最后一次确认是在 ${time}。`,
  ),
  lastKnownState: both("Below is the last known state.", "以下是最后已知的状态。"),
  leaderlessData: both(
    "This member has no leader. Keys are read from its local copy and may be stale, and writes are refused.",
    "本成员没有 leader。键读取自本地副本，可能已过时；写入会被拒绝。",
  ),
  quarantinedData: both(
    "This member is quarantined because its data is damaged. Reads and writes on it can fail.",
    "本成员的数据已损坏，已被隔离，在其上的读写可能失败。",
  ),
  membersWithoutView: both(
    "Members of Go etcd or an older release give this member no details. Run etcd console to see those of Go etcd.",
    "Go etcd 或较早版本的成员不向本成员提供详情。运行 etcd console 可查看 Go etcd 成员的详情。",
  ),
  whatToDo: both("See what to do", "查看处理方法"),
  signInNeedsQuorum: both(
    "Signing in needs a quorum. Until then, members are shown by their IDs.",
    "登录需要多数派。在此之前，成员以 ID 显示。",
  ),

  foundNoMember: both(
    english.foundNoMember,
    "所有端点的 /debug/vars 和 /metrics 都没有响应，错误详情见日志。请检查成员是否在运行，以及 etcd console 的 --endpoints 和证书是否正确。",
  ),
  foundOtherCluster: both(
    english.foundOtherCluster,
    (member, clusterId) =>
      `存在两个集群：${member} 连接到了集群 ${clusterId} 的一个成员，对方使用相同的 --join 令牌或证书。`,
  ),
  emptyFormerMember: both(
    english.emptyFormerMember,
    (memberId) =>
      `有一个进程持有该集群成员 ${memberId} 的文件并在等待，其日志中有 "this member waits"。如果本集群拥有所需的数据，请停止该进程，移走其数据目录后重新启动。${moveLog}否则请停止本集群，并以 --unsafe-rejoin 启动该进程一次。`,
  ),
  foundSplit: both(
    english.foundSplit,
    (member, other) =>
      `存在两个 ID 相同的集群：${member} 能连接到 ${other}，但两者各自独立运行。同时使用两者的客户端会看到不同的数据。`,
  ),
  foundDuplicate: both(
    english.foundDuplicate,
    (member) => `另一个进程正以 ${member} 的 ID 在其数据副本上运行，已确认的写入可能丢失。`,
  ),
  foundCopyHeld: both(
    english.foundCopyHeld,
    (member) => `一个持有 ${member} 数据的进程正在另一个 peer URL 上等待，未参与集群。`,
  ),
  foundOtherToken: both(
    english.foundOtherToken,
    (member, others) =>
      `${member} 的 --join 令牌与 ${others} 不同。它仍可为客户端提供服务，但 leader 只接纳与自己令牌相同的新成员。`,
  ),
  foundOtherName: both(
    english.foundOtherName,
    (member, others) =>
      `${member} 的集群名称与 ${others} 不同。它仍可为客户端提供服务，但丢失数据的成员可能无法重新加入。`,
  ),
  foundRefusing: both(
    english.foundRefusing,
    (members) => `与 ${members} 的 TLS 握手失败。这样的成员可能仍在运行，请勿将其视为已丢失。`,
  ),
  foundRefusingMajority: both(
    english.foundRefusingMajority,
    "它们构成投票成员的多数派，可能仍在为其他客户端提供服务。其余成员都没有 leader。",
  ),
  foundNoQuorum: both(
    english.foundNoQuorum,
    (up, voters, quorum) =>
      `${voters} 个投票成员中有 ${up} 个可达，多数派需要 ${quorum} 个。写入和线性一致读都会失败。`,
  ),
  foundNoLeader: both(english.foundNoLeader, "运行中的成员足够，但没有 leader，写入会失败。选举通常只需几秒。"),
  lastLeaderWas: both(english.lastLeaderWas, (member, term) => `上一任 leader 是 ${member}（任期 ${term}）。`),
  lastVoteWas: both(
    english.lastVoteWas,
    (member, term) => `上一任 leader 未知；最后一次投票（任期 ${term}）投给了 ${member}。`,
  ),
  foundIsolated: both(
    english.foundIsolated,
    (member) => `集群有 leader，但 ${member} 没有跟随它。客户端需要改用其他成员。`,
  ),
  foundCorrupt: both(
    english.foundCorrupt,
    (member) =>
      `CORRUPT 警报：${member === undefined ? "各成员的数据不一致" : `${member} 的数据已损坏或与其他成员不一致`}。`,
  ),
  foundDisputed: both(
    english.foundDisputed,
    (members) =>
      `${members} 发现各成员的数据不一致。没有多数能判定哪个版本正确，因此所有版本都被保留，各成员可能返回不同的结果。`,
  ),
  foundNoSpace: both(english.foundNoSpace, (member) => `NOSPACE 警报：${member} 已超出配额，集群只接受读取和删除。`),
  foundUnreachable: both(english.foundUnreachable, (member) => `${member} 不可达。`),
  foundQuarantined: both(
    english.foundQuarantined,
    (member) => `${member} 已被隔离：其数据已损坏，不再处理读写。客户端需要改用其他成员。`,
  ),
  foundWaiting: both(english.foundWaiting, (member) => `${member} 正在运行，但没有可用的数据，正等待重新加入集群。`),
  foundDemoted: both(
    english.foundDemoted,
    (member) => `上一次恢复尚未完成：${member} 原是投票成员，现在仍是 learner。它不参与投票，并拒绝大多数请求。`,
  ),
  foundUnstarted: both(english.foundUnstarted, (member) => `${member} 已添加，但从未启动。`),
  foundUnresponsive: both(
    english.foundUnresponsive,
    (member, peers) => `${member} 没有响应，但以下成员仍与它保持连接：${peers}。`,
  ),
  foundDisconnected: both(
    english.foundDisconnected,
    (member, peer) => `${member} 与 ${peer} 都在运行，但彼此没有连接。`,
  ),
  foundBehind: both(english.foundBehind, (member, entries) => `${member} 的日志落后 ${entries} 条。`),
  foundReplicaLagging: both(
    english.foundReplicaLagging,
    (member, seconds) =>
      `副本 ${member} 落后 leader ${seconds} 秒，其客户端的请求会等待或失败。请检查它与 leader 的连接、磁盘和 CPU。`,
  ),
  foundReplicaDisk: both(
    english.foundReplicaDisk,
    (member) => `副本 ${member} 的磁盘空间不足，已停止为客户端服务。请释放空间或扩大磁盘，之后它会自动恢复服务。`,
  ),
  foundReplicaMemory: both(
    english.foundReplicaMemory,
    (member) =>
      `副本 ${member} 的内存不足，已停止为客户端服务。请增加内存（容器的限额或 --memory-limit-bytes），或者删除键并压缩历史。`,
  ),
  replicaLag: both(
    (time: string) => `lag ${time}`,
    (time) => `延迟 ${time}`,
  ),
  foundBackupLagging: both(
    english.foundBackupLagging,
    (member, seconds) => `${member} 的持续备份已落后 ${seconds} 秒，且可能无法恢复。请查看其日志，并检查备份存储。`,
  ),
  foundBackupNotCurrent: both(
    english.foundBackupNotCurrent,
    (member, history) => `恢复时不会使用 ${member} 的备份（历史 ${history}）：它不是当前历史，或可能已被另一历史取代。`,
  ),
  foundRestoreFlags: both(english.foundRestoreFlags, (member) => `按 ${member} 的参数恢复，无法得到集群的当前状态。`),
  foundOtherStore: both(
    english.foundOtherStore,
    (member) =>
      `leader 与 ${member} 的 --backup-url 相同，但 leader 的备份没有出现在该成员的存储中。从该存储恢复只能得到旧数据，或得不到数据。`,
  ),
  foundBackupsDiffer: both(
    english.foundBackupsDiffer,
    (flag, groups) => `以下几组成员的 ${flag} 不同：${groups}。备份因此取决于谁是 leader。请为所有成员设置相同的值。`,
  ),
  foundBackupFailing: both(english.foundBackupFailing, (member) => `${member} 最近一次定时备份失败，原因见其日志。`),
  foundBackupMissing: both(
    english.foundBackupMissing,
    (member) => `持续备份已停止：leader ${member} 没有设置 --backup-url。`,
  ),
  foundSlowDisk: both(
    english.foundSlowDisk,
    (time) => `WAL fsync 延迟为 ${time}，每次写入都要等待。正常应低于 10 ms。`,
  ),
  foundStalled: both(
    english.foundStalled,
    (member, time) => `最近几分钟内，${member} 曾停顿 ${time}。停顿过久会触发重新选举，请为它分配更多 CPU 时间。`,
  ),
  foundNoProgress: both(
    english.foundNoProgress,
    (leader) => `虽然 ${leader} 是 leader，但多数投票成员已有两个选举超时的时间没有完成线性一致读或写入。`,
  ),
  foundSlowProgress: both(
    english.foundSlowProgress,
    (leader) => `多数投票成员上的请求等待超过两个选举超时。leader ${leader} 很慢，或者集群已过载。`,
  ),
  foundOverloaded: both(
    english.foundOverloaded,
    (member, calls) => `${member} 已过载，正在拒绝无法在期限内处理的调用：${calls}。`,
  ),
  overloadedCalls: both(english.overloadedCalls, {
    writes: "写入和租约创建",
    ranges: "列表",
    gets: "单键读取",
    "sign-ins": "密码登录",
  }),
  foundSlowLog: both(
    english.foundSlowLog,
    (member, time) => `${member} 最近的 WAL 写入每次耗时约 ${time}，是其他成员的数倍。`,
  ),
  foundPaused: both(
    english.foundPaused,
    (member, share) => `在观察期间，${member} 有 ${share} 的时间没有运行或没有响应，而其他成员并非如此。`,
  ),
  foundSlowLink: both(
    english.foundSlowLink,
    (member, peers) => `${member} 与 ${peers} 之间的消息比其他成员之间慢许多倍。该链路可能丢包或带宽不足。`,
  ),
  foundLargeLost: both(
    english.foundLargeLost,
    (member, peers) =>
      `${member} 与 ${peers} 之间小消息可以通过，大消息却不能。原因很可能是 MTU 设置错误，其次是严重丢包。`,
  ),
  foundDiverged: both(
    english.foundDiverged,
    (members, ahead) =>
      `各成员的数据不一致：在相同的日志索引处，${members} 的 revision 低于 ${ahead}。它们可能是从不同的快照恢复的。`,
  ),
  foundStrangers: both(
    english.foundStrangers,
    (member, callers, requests) =>
      `${member} 已拒绝另一个集群的 ${callers} 个成员发来的 ${requests} 个请求，该集群把它当作自己的成员。它可能以空数据目录启动，并自行创建了一个集群。`,
  ),
  foundCertificateRefused: both(
    english.foundCertificateRefused,
    (member, peer) => `从 ${member} 到 ${peer} 的 peer 端口的 TLS 连接失败，很可能是一方拒绝了另一方的证书。`,
  ),
  foundClockAhead: both(
    english.foundClockAhead,
    (member, peer, seconds) => `${member} 的时钟比 ${peer} 快 ${seconds} 秒。`,
  ),
  foundClockBehind: both(
    english.foundClockBehind,
    (member, peer, seconds) => `${member} 的时钟比 ${peer} 慢 ${seconds} 秒。`,
  ),
  moveLeaderAway: both(
    english.moveLeaderAway,
    (leader, member) =>
      `${leader} 是 leader，因此其他成员的客户端也受影响。请让 ${member} 成为 leader。如果失败，且其他投票成员都在运行，请改为停止 ${leader}。`,
  ),
  restoreOneVersion: both(
    english.restoreOneVersion,
    (member) =>
      `用其中同一个文件恢复所有投票成员（docs/operations/restore.md），并重新添加副本。${member} 的文件包含的写入最多。`,
  ),
  foundOverdue: both(english.foundOverdue, {
    read: (member, time) => `${member} 已有 ${time} 没有完成线性一致读，其客户端的请求会等待或失败。`,
    proposal: (member, time) => `写入已在 ${member} 上等待 ${time}，其间它没有应用任何日志。`,
    log: (member, time) => `${member} 的一次 WAL 写入已持续至少 ${time} 仍未结束，其磁盘可能已挂起。`,
    database: (member, time) => `${member} 的一次数据库写入已持续 ${time} 仍未结束，其数据目录所在的磁盘可能已挂起。`,
    renewal: (member, time) => `${member} 转发的续租请求已有 ${time} 没有得到响应，其客户端可能丢失租约。`,
    expiry: (member, time) => `leader ${member} 已有 ${time} 没有让租约过期。`,
  }),

  restoreQuorum: both(
    english.restoreQuorum,
    (needed, members) =>
      `重启或重新连通以下成员中的至少 ${needed} 个：${members}。保留其数据目录，集群即可自行恢复且不丢数据。检查命令：`,
  ),
  restartIsUseless: both(
    english.restartIsUseless,
    (members) => `以下成员没有可用的数据，重启它们无济于事：${members}。`,
  ),
  quorumNeedsData: both(
    english.quorumNeedsData,
    "缺少它们就无法恢复多数派。如果其数据目录仍然存在（例如在未挂载的卷上），请用这些目录启动它们，这样不会丢数据。如果正在恢复备份，它们的日志会说明等待的原因，例如 --wal-dir 中留有旧日志，或仍有副本在运行。否则请执行下一步。检查命令：",
  ),
  compareCommits: both(
    english.compareCommits,
    (members, survivor) =>
      `此处无法得知 ${members} 的提交索引。执行下一步之前，请将其与 ${survivor} 的比较，并从索引最高的成员恢复（docs/incidents/quorum.md）。`,
  ),
  setVariable: both(english.setVariable, {
    MEMBER_URL: "请依次将 MEMBER_URL 设为每个相关成员的客户端 URL，例如 http://10.0.0.2:2379。",
    ENDPOINTS: "请将 ENDPOINTS 设为该命令所针对成员的客户端 URL。",
    PEER_URL: "请将 PEER_URL 设为另一个成员的 peer URL。",
    PEER_URLS: "请将 PEER_URLS 设为该成员的 peer URL。",
    NAME: "请将 NAME 设为该成员的名称。",
    DATA_DIR: "请将 DATA_DIR 设为该成员的数据目录。",
    REVISION: '请将 REVISION 设为当前 revision，可用 "etcdctl endpoint status --write-out=json" 查看。',
  }),
  foundNotMember: both(
    english.foundNotMember,
    (member) =>
      `${member} 不是本集群的成员，但仍带着旧数据运行。投票成员已在没有它的情况下恢复，或者它已被移除。使用它的客户端会失败或读到旧数据。`,
  ),
  logPosition: both(
    english.logPosition,
    (index, revision) => `索引 ${index}${revision ? `（revision ${revision}）` : ""}`,
  ),
  candidate: both(english.candidate, (member, position) => `${member}，${position}`),
  checkTakenUrls: both(
    english.checkTakenUrls,
    (members) =>
      `${members} 的 peer URL 上有其他成员在响应。如果它们是恢复后的投票成员，那么此处显示的进程不是其集群的成员。请用双方的客户端 URL 运行 etcdctl doctor。`,
  ),
  chooseCandidate: both(
    english.chooseCandidate,
    (candidates) =>
      `未选定用于恢复的成员，因为部分成员的历史可能已被一次恢复取代，而两段历史的索引无法比较。候选成员：${candidates}。请排除数据早于上次恢复的成员，再从其余成员中索引最高者恢复（docs/incidents/quorum.md）。成功之前请保留所有成员的文件。`,
  ),
  startLearners: both(
    english.startLearners,
    (members) =>
      `以下 learner 或副本没有响应，但可能有更新的写入：${members}。如果其数据仍在，请先启动它们并重新检查集群，然后再继续。`,
  ),
  copyBeforeForcing: both(
    english.copyBeforeForcing,
    (member) =>
      `仅当无法连接的成员已永久丢失（而不只是与这里断开）时：停止所有成员，然后在 ${member} 的主机上复制它的文件。`,
  ),
  forceNewCluster: both(
    english.forceNewCluster,
    (member, position) =>
      `仅在这种情况下：以已知提交索引最高的 ${member} 建立新集群。${position}之后的写入即使已确认也会丢失。`,
  ),
  recoverFromLearner: both(
    english.recoverFromLearner,
    (member, position) =>
      `仅当无法连接的成员已永久丢失（而不只是与这里断开）时：用 ${member} 的快照恢复出新集群，它的已知提交索引最高，但不参与投票。${position}之后的写入会丢失。如果投票成员在添加它之后曾被恢复，请不要使用它。`,
  ),
  keepFiles: both(
    english.keepFiles,
    (members) => `在新集群开始服务且数据核对无误之前，请保留 ${members} 的数据目录和日志。`,
  ),
  rejoinVoters: both(
    english.rejoinVoters,
    ({ isAutomatic }) =>
      `新集群正常后，去掉 --force-new-cluster 重启其成员，再以空数据目录${isAutomatic ? "启动" : "添加"}其他成员。之后的写入会重用已丢失写入的 revision，因此请重启使用 watch 的客户端。`,
  ),
  checkLink: both(
    english.checkLink,
    (member) =>
      `刚启动或刚加入的成员需要几秒钟才能建立连接。如果问题持续，请检查防火墙、peer 证书和 MTU。在 ${member} 的主机上，以下命令应有响应。如果使用 peer TLS，请加上 --cacert、--cert 和 --key，并指向它的 peer 文件：`,
  ),
  keepVote: both(
    english.keepVote,
    (member, missing) => `暂时不要停止 ${member}：多数派需要它的投票。请先恢复 ${missing}。检查命令：`,
  ),
  updateUrls: both(
    english.updateUrls,
    (member) => `仅当 ${member} 已迁移且不再在旧的 peer URL 上运行时，将 PEER_URLS 设为它的新 URL：`,
  ),
  moveLeaderToJoin: both(
    english.moveLeaderToJoin,
    (leader, member) => `leader ${leader} 没有设置 --join，因此不会添加成员。请让 ${member} 成为 leader：`,
  ),
  noLeaderWithJoin: both(
    english.noLeaderWithJoin,
    (leader) =>
      `leader ${leader} 没有设置 --join，因此不会添加成员，也没有设置了该参数的投票成员可以接任。请以带 --join 的 etcd-ts 逐个重启投票成员。`,
  ),
  steps: both(english.steps, {
    recover:
      "仅当无法连接的成员已永久丢失（而不只是与这里断开）时：显示恢复计划，这不会做任何更改。加上 --apply 后，该命令会执行计划，尚未到达幸存成员的写入都会丢失（docs/incidents/quorum.md）。",
    useUsualEnvironment: "请在其主机上，以平时的工作目录和环境执行命令。",
    addUsualFlags: "请加上它平时使用的参数，或在其环境变量中添加 ETCD_FORCE_NEW_CLUSTER=true。",
    copyLog: "如果它有 --wal-dir，请一并复制该目录，并保留该设置。",
    saveRunning: "请保持它运行，并保存快照。如果需要密码，请改为读取其数据目录（docs/operations/go-members.md）。",
    saveStopped: "请停止它，并在其主机上从数据目录生成快照。",
    addLogFlag: "如果它有 --wal-dir，请加上该参数。",
    repairStore:
      "请检查该成员能否访问其存储桶或目录、凭据是否有效，以及是否还有空间。完整的错误见其日志。存储恢复正常后，备份会自行继续（docs/incidents/backups.md）。",
    readBackupLog: "请在其日志中查找原因，并对照 docs/incidents/backups.md 处理。",
    beginHistory:
      '仅当恢复快照后其日志出现 "has backups of cluster" 时：将 BACKUP_URL 设为其 --backup-url 或 --backup-dir，并开始新的历史。如果备份已加密，请加上 --recipient。在其下一次备份后再次检查。',
    clearVoters: "停止所有成员。在新集群的每个投票成员上移走旧的数据目录和 --wal-dir。",
    restoreVoters:
      "在每个投票成员上，用它的 NAME、DATA_DIR、PEER_URLS 以及 --wal-dir（如有）恢复该文件。INITIAL_CLUSTER 以 NAME=PEER_URL 的形式列出这些成员，NEW_TOKEN 是它们共用的一个新词。然后以平时的参数启动它们。",
    rejoinLearners: '用 "etcdctl member add --learner" 重新添加每个副本，并以空数据目录和 --replica 启动它。',
    moveFilesAside: "成员重新加入之前，请移走其旧数据目录和 --wal-dir（如有）。",
    addFormerLearner: `请停止它并移走其数据目录。${moveLog}在确认本集群拥有所需的全部写入之前，请保留这些文件。然后重新添加它，并用命令输出的设置启动。`,
    needsReplicaFlag: "还要为它加上 --replica。",
    mayNeedReplicaFlag: "如果它是副本，还要为它加上 --replica。",
    leaveNeighbour:
      "如果另一个集群本应存在，只是占用了某个成员的地址，请让两者继续运行。修正 DNS，或在其他地址上启动新成员，并为每个集群设置各自的 --initial-cluster-token。否则请执行下一步。",
    chooseCluster:
      "先停止客户端，确认哪一方拥有所需的数据。停止另一方的进程并移走其数据目录和 --wal-dir（如有），其中可能有已确认的写入。然后以空数据目录重新添加这些机器。",
    emptyCopy: `如果它运行在副本上，请停止它并移走其数据目录；如仍需要，再重新启动。${moveLog}`,
    compareCopy: `该成员是唯一的投票成员，因此等待中的进程可能才是原始成员，并可能持有该成员缺少的写入。若要使用它的文件，请停止该成员，并以 --unsafe-rejoin 启动该进程一次。否则请停止它并移走其数据目录。${moveLog}`,
    alignToken:
      "让所有成员的 --join-token-file 包含相同的密钥，然后逐个重启启动后该文件有变动的成员。如果正在更换令牌，请完成其余成员的重启。",
    alignName:
      "为所有成员设置相同的 --initial-cluster-token；如果都没有该参数，则设置相同的 --join。然后逐个重启改动过的成员。如果正在更改这些参数，请完成其余成员的重启。",
    disarmAfterRecovery:
      "新集群会保留旧集群的警报（包括已移除成员的警报），解除之前拒绝写入。待其开始服务且警报的原因消除后，请解除警报。如果是 NOSPACE，请再次运行 doctor 查看如何释放空间。",
    replaceByHand: `或者手动替换：停止该成员并执行以下命令，在命令等待期间以空数据目录启动该成员，并用命令输出的设置代替 --join 相关参数。${moveLog}`,
    checkHandshake:
      "请检查 --cacert、--cert 和 --key、--endpoints 中的名称，以及证书是否过期（docs/incidents/connections.md）。如果该成员已永久丢失且其地址已被其他服务器占用，请参阅 docs/incidents/quorum.md。",
    checkPeers: "如果持续如此，请检查成员表中的连接情况，并查看各成员日志中是否有磁盘过慢的记录。查看各成员状态：",
    makeRoom:
      "删除不需要的键，或在所有投票成员和副本上调大 --quota-backend-bytes（若成员日志中有 “memory quota exceeded”，则调大内存上限）。如果删除了键，请重新检查，因为下一步的修订版本必须包含该删除。",
    reclaim: "清除全部历史并回收空间：",
    disarm: "解除警报：",
    repairCopying: "它正在用其他成员的副本自行修复，完成后会恢复服务。请检查它的磁盘。",
    repairWaiting: "一旦有健康成员发来副本，它就会自行修复。仅当其日志表明没有成员能提供副本时，才继续下一步。",
    replaceQuarantined: `停止该成员，移走其数据目录并检查磁盘。然后替换它，并用第二条命令输出的设置启动。${moveLog}`,
    removeRunning: "多数派需要它的投票，因此请在它仍在运行时将其移除：",
    addAgain: `停止该成员，移走其数据目录并检查磁盘。然后重新添加它，并用此命令输出的设置启动。${moveLog}`,
    awaitHistory: "请等待。其来源历史连续 20 秒没有活动后，该历史将成为当前历史。",
    chooseHistory:
      "如果此集群是演练或副本，请为它指定其他备份位置。如果它丢失了数据，请从备份恢复（docs/operations/restore.md）。仅当它拥有您要保留的数据时，才将 BACKUP_URL 设为其 --backup-url 或 --backup-dir，并将其历史设为当前历史：",
    removeRestoreChoice: "请删除 --restore-history、--restore-revision 和 --restore-time，并逐个重启成员。",
    correctRestoreStore: "请将 --restore-from 设为 --backup-url 的值或将其删除，并逐个重启成员。",
    shareStore: "请让 --backup-url 在每台机器上都指向同一存储。若是目录，请检查它是否已挂载，leader 上也要检查。",
    correctRestoreIdentity: "请将某个 --backup-recipient 的私钥写入 --restore-identity-file，或删除该参数。",
    salvage:
      "没有其他投票成员可以提供数据。请停止所有成员，并对它们的全部数据目录运行 etcdutl salvage。然后在每个成员上恢复它生成的快照；如果备份丢失得更少，则恢复备份（docs/operations/salvage.md）。如果成员有 --wal-dir，请将其传给这两条命令，并在两者之间移走旧日志。",
    disarmRepaired:
      "如果该成员此后已在日志中记录“repaired the database”，或者你已运行“etcdutl verify --accept-damage”，请解除 CORRUPT 告警，并跳过其余步骤。如果你已移除持有错误数据的成员，也请这样做。使用 --accept-damage 之后，请重新写入它列出的键。",
    useLearner:
      "唯一的投票成员可能会从健康的 learner 修复自己，因此请启动已停止的 learner。Go etcd 不会发送副本：请停止这样的 learner，并在它的数据目录上启动本版本。只有此后投票成员仍然损坏，才继续下一步。",
    compareHashes: "比较各成员的哈希：",
    startMissingVoters:
      "请保留数据，启动已停止的成员。如果某个版本因此获得多数，其余成员会自行修复。修复之后，此问题可能仍会显示，直到所有成员都已响应或被移除。检查命令：",
    chooseVersion: "如果没有任何版本获得多数，请先比较哈希，再比较键，并判定哪个版本正确。",
    compareKeptVersion:
      "如果所有成员都有响应且哈希相同，说明另一个版本已被快照替换，保存在报告此问题的成员的 member/lmdb-N.kept 中。请比较其中的键（参见 docs/incidents/damaged-data.md），解除警报，重新写入错误的键，删除该目录，然后重启该成员。",
    compareBeforeRecovery:
      "各成员的数据不一致。恢复只会保留一个成员的版本，而它可能是错误的。如果投票成员已永久丢失，请先比较各个版本再继续（参见 docs/incidents/damaged-data.md#the-data-differ-and-the-quorum-is-lost）。",
    keepVoters:
      "哈希不同时，请勿移除或替换投票成员，否则剩余的投票成员可能以多数票否决正确的版本。如果某个成员运行的是 Go etcd 或 etcd-ts 0.1.0，请先停止它，并在其数据目录上启动当前版本，再执行下一步。",
    disarmAfterCopy: '等待这些成员都在日志中输出 "repaired the database"。如果有警报，再将其解除：',
    discardVersion:
      "如果哈希不同，请停止所有持有错误版本的成员。在每个成员上设置 DATA_DIR，移走数据库，但保留日志。全部完成后再启动它们：它们会复制正确的版本。",
    replaceCorrupt: `如果警报持续，请替换哈希不同的成员，并以空数据目录启动它。${moveLog}`,
    restart: "请检查它的进程和网络。保留数据目录重启后，它会自行追上。检查命令：",
    replace: "如果其日志表明数据已丢失或损坏，请按 docs/operations/replace.md 让它以空数据目录重新加入。",
    replaceAutomatically: `仅当其数据已丢失或持续损坏时：停止该成员，移走其数据目录后带 --join 重新启动。它会以新的 ID 自动重新加入。${moveLog}`,
    rejoins:
      "只要它的 --join 和 --initial-cluster-token 与其他成员相同，它就会以新的 ID 自动重新加入，无需重启。如果一直在等待，其日志会说明原因。",
    checkProcess: "它可能已卡死、过载，或从这里无法访问。检查命令：",
    checkLeader: "请检查 leader 的网络、磁盘和 CPU。如果下一任 leader 同样如此，请降低负载。",
    checkMember: "除非它只是在追赶日志，否则请检查它的日志、磁盘、CPU 以及与 leader 的链路。",
    checkDisk: "请检查其磁盘和内核日志。写入结束后它会自动继续。",
    findLoad: "找出发送请求最多的客户端，然后降低其速率或为其设置配额：",
    checkSlowDisk: "请检查其磁盘，以及还有哪些程序在使用该磁盘。一次写入应少于 10 毫秒。",
    checkNewConnections: "请检查它能否与 leader 的 peer URL 建立新连接，并查看 leader 的日志。",
    checkCpu: "请检查其 CPU 限额、磁盘、交换分区的使用，以及主机上运行的其他程序。",
    checkBandwidth: "请检查 peer URL 之间的丢包、带宽和其他流量。",
    checkMtu: "请比较主机的 MTU 与其 peer URL 之间各隧道和交换机的 MTU。",
    saveVersions: "请停止客户端，并保存每个版本的数据：",
    leaveOwnCluster:
      "请在预期集群的另一台机器上运行 doctor。如果它也列出了本成员，请停止本成员及其客户端，并保留其数据目录，其中有它启动以来的写入。然后在该集群中替换它（docs/operations/replace.md 或 kubeadm.md）。",
    correctStrangers:
      '如果本集群本应存在，请修正另一个集群的成员列表，或停止其成员。它们的地址见日志中的 "refused a request of a peer"。',
    checkPeerCertificates:
      '请在双方的日志中查找 "rejected connection"，其中有具体原因（docs/incidents/connections.md）。',
    synchronizeClocks: "请同步时钟。共识不依赖时钟，但证书、签名令牌和备份的时间依赖它。",
    finishRecovery: "除非“etcdctl recover”仍在运行，否则请完成恢复。此命令只会提升原来的投票成员：",
    moveLeaderToBackup: "请让设置了该参数的成员成为 leader：",
    addBackupFlag: "请为所有成员设置 --backup-url。Go etcd 没有该参数，因此它担任 leader 时备份会停止。",
    startOrRemove: "请用 --initial-cluster-state=existing 启动它，或将其移除：",
  }),
  addCertificates: both(
    "With TLS, export ETCDCTL_CACERT before you run the commands, and ETCDCTL_CERT and ETCDCTL_KEY if the cluster asks for a client certificate.",
    "使用 TLS 时，请先导出 ETCDCTL_CACERT 再执行命令；如果集群要求客户端证书，还需导出 ETCDCTL_CERT 和 ETCDCTL_KEY。",
  ),

  roles: both(
    {
      leader: "Leader",
      follower: "Follower",
      learner: "Learner",
      replica: "Replica",
      leaderless: "Has no leader",
      unstarted: "Not started yet",
      quarantined: "Quarantined",
      unreachable: "Unreachable",
      unresponsive: "Not responding",
    },
    {
      leader: "Leader",
      follower: "Follower",
      learner: "Learner",
      replica: "副本",
      leaderless: "没有 leader",
      unstarted: "尚未启动",
      quarantined: "数据损坏，已隔离",
      unreachable: "不可达",
      unresponsive: "无响应",
    },
  ),
  repairStates: both(
    {
      waiting: "Repair: waiting for a copy from another member",
      copying: "Repair: copying from another member",
      unsupported: "Cannot repair itself: the other members are Go etcd or an older release",
      "no-healthy-peer": "Cannot repair itself: no member is healthy",
    },
    {
      waiting: "修复：等待其他成员发来副本",
      copying: "修复：正在从其他成员复制",
      unsupported: "无法自行修复：其他成员是 Go 版 etcd 或较早的版本",
      "no-healthy-peer": "无法自行修复：没有健康的成员",
    },
  ),
  backups: both("Backups", "备份"),
  noBackups: both(
    "No member reports backups. Set --backup-url or --backup-dir for that. Backups that etcdctl takes are not shown here.",
    "没有成员报告备份。可通过 --backup-url 或 --backup-dir 启用。etcdctl 执行的备份不会显示在这里。",
  ),
  backupsUnreported: both(
    (members: string) => `The state of backups is unknown on members that do not respond: ${members}.`,
    (members) => `以下成员没有响应，其备份状态未知：${members}。`,
  ),
  backupIdle: both(
    "The continuous backup is not running: it needs a leader that has --backup-url.",
    "持续备份未运行：需要有设置了 --backup-url 的 leader。",
  ),
  backupsUnknown: both(
    "etcd console cannot see backups, and Go etcd takes none by itself.",
    "etcd console 无法查看备份；Go 版 etcd 不会自行备份。",
  ),
  backupTable: both(
    {
      columns: { kind: "Kind", last: "Last success", lag: "Lag", failures: "Failures" },
      kinds: { continuous: "Continuous", scheduled: "Scheduled" },
      never: "None since its start",
    },
    {
      columns: { kind: "类型", last: "上次成功", lag: "延迟", failures: "失败次数" },
      kinds: { continuous: "持续备份", scheduled: "定时备份" },
      never: "启动以来尚无",
    },
  ),
  autoMembership: both("Automatic membership", "自动成员管理"),
  membershipTarget: both(
    (size: number, voters: number) =>
      `The cluster is meant to have ${size} voting ${size === 1 ? "member" : "members"}, and has ${voters}.`,
    (size, voters) => `集群的目标是 ${size} 个投票成员，目前有 ${voters} 个。`,
  ),
  membershipPaused: both(
    "No changes are made until there is a leader that has --join.",
    "在设置了 --join 的成员成为 leader 之前，不会进行任何变更。",
  ),
  membershipWaiting: both(
    (reason: string) => `The next change is held back: ${reason}`,
    (reason) => `下一项变更暂缓：${reason}`,
  ),
  membershipTable: both(
    {
      columns: { time: "Time", step: "Change", by: "Made by" },
      steps: {
        found: "Founded the cluster",
        join: "Joined",
        "set-aside": "Set its old data aside",
        "add-learner": "Added as a learner",
        promote: "Promoted to a voter",
        "remove-replaced": "Removed, because it came back without its data",
        "remove-dead": "Removed, because it stopped responding",
        "remove-surplus": "Removed, because the cluster size was lowered",
        "remove-learner": "Removed as a learner",
      },
    },
    {
      columns: { time: "时间", step: "变更", by: "执行者" },
      steps: {
        found: "创建了集群",
        join: "已加入",
        "set-aside": "已移开旧数据",
        "add-learner": "已添加为 learner",
        promote: "已提升为投票成员",
        "remove-replaced": "已移除：重新启动后没有数据",
        "remove-dead": "已移除：不再响应",
        "remove-surplus": "已移除：集群规模已调小",
        "remove-learner": "已移除 learner",
      },
    },
  ),
  connections: both("Peer connections", "成员间连接"),
  connected: both("connected", "已连接"),
  disconnected: both("disconnected", "未连接"),
  committedIndex: both("Commit index", "提交索引"),
  lastSeen: both("when last seen", "（最后一次响应时）"),
};
