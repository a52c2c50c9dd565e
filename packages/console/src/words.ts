/**
 * All that the page says, in both languages side by side, so that none is forgotten. Functions get numbers as they are to
 * be shown, and where the wording depends on it, the count before.
 */

import { both } from "./words/both.js";
import { editingWords } from "./words/editing.js";
import { failureWords } from "./words/failures.js";
import { healthWords } from "./words/health.js";
import { loadWords } from "./words/load.js";
import { resourceWords } from "./words/resources.js";
import { transferWords } from "./words/transfer.js";

export type Language = "en" | "zh";

const table = {
  ...editingWords,
  ...failureWords,
  ...healthWords,
  ...loadWords,
  ...resourceWords,
  ...transferWords,

  // The frame.
  skip: both("Skip to content", "跳到正文"),
  pages: both("Pages", "页面"),
  keys: both("Keys", "键"),
  live: both("Live", "实时"),
  cluster: both("Cluster", "集群"),
  preferences: both("Preferences", "偏好设置"),
  colours: both("Theme", "外观"),
  themes: both({ system: "System", light: "Light", dark: "Dark" }, { system: "跟随系统", light: "浅色", dark: "深色" }),
  language: both("Language", "语言"),
  goOnElsewhere: both("Continue on another member:", "可以转到其他成员继续："),
  failed: both("Request failed:", "操作失败："),
  tryAgain: both("Try again", "重试"),
  loading: both("Loading…", "加载中…"),
  cancel: both("Cancel", "取消"),
  close: both("Close", "关闭"),
  stop: both("Stop", "停止"),
  copy: both("Copy", "复制"),
  copied: both("Copied", "已复制"),
  stopWaiting: both("Stop waiting", "停止等待"),
  dismiss: both("Dismiss", "知道了"),
  done: both("Done.", "已完成。"),
  notCompleted: both(
    "Not completed: it was stopped, or another client changed the data first.",
    "未完成：操作被停止，或其他客户端抢先修改了数据。",
  ),
  outcomes: both(
    { notDone: "Not done:", unknown: "Outcome unknown:", stopped: "Stopped:" },
    { notDone: "未执行：", unknown: "结果未知：", stopped: "已停止：" },
  ),
  changedSinceShown: both(
    "This has changed since it was shown. Check the dialog, and confirm again.",
    "内容在显示之后已发生变化。请核对对话框后再次确认。",
  ),
  mayBeApplied: both(
    "The change may have been applied, or may still be. Check the current state before you rely on it.",
    "该更改可能已经生效，也可能稍后生效。请先确认当前状态。",
  ),
  acceptLoss: both("I accept this", "我接受这一后果"),
  working: both("Working…", "处理中…"),

  // Signing in.
  signIn: both("Sign in", "登录"),
  signOut: both("Sign out", "退出登录"),
  signInAsOther: both("Sign in as another user", "以其他用户登录"),
  continueAs: both(
    (user: string) => `Continue as ${user}`,
    (user) => `以 ${user} 身份继续`,
  ),
  unknownCertificate: both(
    (user: string) =>
      `Your client certificate names the user ${user}, which does not exist. Have it added, or sign in with a password.`,
    (user) => `你的客户端证书对应用户 ${user}，但该用户不存在。请添加该用户，或用密码登录。`,
  ),
  signInWhy: both(
    "This cluster requires authentication. You stay signed in until you close or reload this page.",
    "该集群启用了身份验证。关闭或刷新本页后需要重新登录。",
  ),
  signInAgain: both(
    {
      expired: "Your session has expired. Sign in again to continue.",
      deleted: "Your session has ended, because your user has been deleted.",
      outdated: "A user or role has changed, which ends all sessions on this cluster. Sign in again to continue.",
    },
    {
      expired: "登录已过期，请重新登录后继续。",
      deleted: "你的用户已被删除，登录随之失效。",
      outdated: "用户或角色已变更，该集群的所有登录随之失效。请重新登录后继续。",
    },
  ),
  user: both("User", "用户名"),
  password: both("Password", "密码"),

  // Revisions.
  revision: both("Revision", "修订版本"),
  asOfRevision: both("As of revision", "截至修订版本"),
  backToNow: both("Back to now", "回到现在"),
  lookBack: both("View a past revision", "查看过去"),
  lookBackHow: both(
    "Every write increments the revision. Enter a revision to see the keys as they were then, as far back as the last compaction.",
    "每次写入都会使修订版本加一。选择一个修订版本，即可查看当时的键；最早可到上一次压缩为止。",
  ),
  lookBackGo: both("Show keys", "查看当时的键"),

  // Finding keys.
  allKeys: both("All keys", "全部键"),
  keysYouMayRead: both("Keys that you may read", "你可读取的键"),
  mayReadNothing: both(
    "Your roles do not permit reading these keys. A user with the root role can grant the permission.",
    "你的角色无权读取这里的任何键，可请拥有 root 角色的人授予。",
  ),
  find: both("Find keys", "查找键"),
  findIn: both("Search in", "查找范围"),
  findPlaceholder: both("Find", "查找"),
  keyBeginsWith: both("Key prefix", "键的开头为"),
  keyContains: both("Key contains", "键包含"),
  valueContains: both("Value contains", "值包含"),
  foldersEndWith: both("Folder separator", "目录分隔符"),
  noFolders: both("no folders", "不分目录"),
  noKeys: both("No keys yet.", "还没有键。"),
  noReadableKeys: both("No keys that you may read.", "没有你可读取的键。"),
  noKeysBeginSo: both("No key has this prefix.", "没有以此开头的键。"),
  searchWithinNames: both("Search within key names", "在键名中搜索"),
  searching: both("Searching…", "搜索中…"),
  searchState: both(
    (found: number, shown: string, searched: string, total: string) =>
      `${found === 0 ? "None" : shown} found in ${searched} of ${total} keys`,
    (_, shown, searched, total) => `已搜索 ${searched} / ${total} 个键，找到 ${shown} 个`,
  ),
  searchFull: both("There are more matches; refine the search.", "结果太多，请输入更长的内容。"),
  searchNotLive: both("Not live: there have been writes since.", "非实时：此后有过写入。"),
  hasLease: both("Expires with its lease", "随租约到期"),
  changedSinceOpened: both("Modified since you opened this page", "打开本页后有过写入"),

  // A folder.
  keysInHere: both(
    (count: number): string => (count === 1 ? "key" : "keys"),
    () => "个键",
  ),
  thatYouMayRead: both(" that you may read", "（你可读取的）"),
  newKey: both("New key", "新建键"),
  watchThis: both("Watch live", "实时观察"),
  deleteAll: both("Delete all…", "全部删除…"),
  folderNotLive: both(
    "Not live: this folder has too many keys to update by itself.",
    "非实时：此目录的键过多，不会自动更新。",
  ),
  tableNotLive: both("Not live: this table is too large to update by itself.", "非实时：此表格过大，不会自动更新。"),
  refresh: both("Refresh", "刷新"),
  folderContents: both("Contents", "内容"),
  emptyShort: both("empty", "空"),
  binaryValue: both("binary", "二进制"),
  writtenLast: both("Recently modified", "最近写入"),
  atRevision: both(
    (revision: string) => `at revision ${revision}`,
    (revision) => `修订版本 ${revision}`,
  ),
  createdAtRevision: both(
    (revision: string) => `created at revision ${revision}`,
    (revision) => `创建于修订版本 ${revision}`,
  ),
  deleteFolder: both("Delete all keys with this prefix", "删除以此开头的全部键"),
  willDelete: both(
    (count: number, shown: string) =>
      count === 1
        ? "This deletes 1 key. It can be restored only until the next compaction."
        : `This deletes ${shown} keys. They can be restored only until the next compaction. Keys that another client writes in the meantime are not deleted.`,
    (_, shown) => `共 ${shown} 个键。下一次压缩之后将无法恢复。期间被他人写入的键不会被删除。`,
  ),
  typeToConfirm: both("Type the prefix to confirm", "请再次输入该前缀"),
  deleteCount: both(
    (count: number, shown: string) => (count === 1 ? "Delete 1 key" : `Delete ${shown} keys`),
    (_, shown) => `删除 ${shown} 个键`,
  ),
  deleting: both("Deleting", "正在删除"),
  deletedCount: both(
    (count: number, shown: string) => (count === 1 ? "1 key deleted." : `${shown} keys deleted.`),
    (_, shown) => `已删除 ${shown} 个键。`,
  ),
  allGone: both(
    "All keys are gone. An earlier attempt or another client had already deleted some or all of them.",
    "所有键均已删除。其中部分或全部已被先前的尝试或其他客户端删除。",
  ),
  restNotDeleted: both("The deletion stopped before the end.", "删除中途停止。"),
  undoHow: both(
    (revision: string) => `Revision ${revision} has the earlier state until the next compaction.`,
    (revision) => `下一次压缩之前，修订版本 ${revision} 保留着此前的状态。`,
  ),
  undo: both("Undo…", "撤销…"),
  undoTitle: both(
    (title: string) => `Undo: ${title}`,
    (title) => `撤销：${title}`,
  ),
  leasedNotUndone: both(
    (count: number | undefined): string =>
      count === undefined
        ? "Undo does not cover keys with a lease. This folder is too large to count them."
        : `Undo does not cover ${count === 1 ? "1 key that has" : `${count} keys that have`} a lease. History can restore such keys one by one.`,
    (count) =>
      count === undefined
        ? "撤销不包括带租约的键。该目录过大，无法清点这类键。"
        : `撤销不包括 ${count} 个带租约的键。这类键可在“历史”中逐个恢复。`,
  ),
  stoppedByWrites: both(
    "Another client has written to the remaining keys since they were counted, so they were not deleted. Close this dialog and try again.",
    "清点之后有人写入了其余的键，因此已停止。请关闭后重新清点。",
  ),

  // Progress and long lists.
  doneOf: both(
    (done: string, total: string) => `${done} of ${total} keys`,
    (done, total) => `${done} / ${total} 个键`,
  ),
  andMore: both(
    (count: number) => `And ${count} more.`,
    (count) => `还有 ${count} 个。`,
  ),

  // An empty cluster.
  nothingYet: both("This cluster has no keys", "这里还没有任何数据"),
  threeThings: both("Three things to try:", "可以先试试这三件事："),
  writeFirstKey: both("Write a key", "写入一个键"),
  writeFirstKeyHere: both(
    "A key is any text; slashes make folders, as in config/web/port.",
    "键可以是任意文本；用斜杠分出目录，例如 config/web/port。",
  ),
  useTerminal: both("Write one from a terminal", "从终端写入"),
  useTerminalHow: both("It appears here as soon as it is written.", "写入后会立即出现在这里。"),
  watchItLive: both("Watch for changes", "观察变化"),
  watchItLiveHow: both(
    "The Live page shows every put and delete as it happens.",
    "“实时”页面会显示集群中的每一次写入和删除。",
  ),
  watchAll: both("Watch all keys", "观察全部键"),

  // A key.
  key: both("Key", "键"),
  value: both("Value", "值"),
  keyNotFolder: both("key", "键"),
  keyEndsWithSeparator: both(
    (separator: string) => `This is a key whose name ends with “${separator}”, not a folder.`,
    (separator) => `这是名称以“${separator}”结尾的键，不是目录。`,
  ),
  openFolder: both("Open the folder", "打开同名目录"),
  noSuchKey: both("This key does not exist.", "该键现在不存在。"),
  noSuchKeyThen: both("This key did not exist at that revision.", "该键当时不存在。"),
  keyNotLive: both(
    "Not live: the watch on this key was interrupted, and is being resumed.",
    "非实时：对该键的监听已中断，正在恢复。",
  ),
  keyWritten: both("Saved.", "已写入。"),
  putBack: both("Restore…", "恢复该键…"),
  writtenAt: both("Modified at revision", "写入修订版本"),
  createdAt: both("Created at revision", "创建修订版本"),
  version: both("Version", "版本"),
  size: both("Size", "大小"),
  lease: both("Lease", "租约"),
  timeLeft: both(
    (time: string) => `${time} left`,
    (time) => `剩余 ${time}`,
  ),
  edit: both("Edit", "编辑"),
  copyValue: both("Copy value", "复制值"),
  download: both("Download", "下载"),
  delete: both("Delete", "删除"),
  deleteThisKey: both("Delete this key", "删除该键"),
  deletedIfUnchanged: both(
    (revision: string) => `It is deleted only if it has not changed since revision ${revision}.`,
    (revision) => `仅当它仍是修订版本 ${revision} 写入的内容时才会删除。`,
  ),
  changedNotDeleted: both(
    "Not deleted: another client has changed the key. Close this dialog to see its current value.",
    "期间有人写入了该键，因此没有删除。关闭后可查看现在的内容。",
  ),
  justChanged: both(
    (revision: string) => `Changed just now, at revision ${revision}. Show what changed`,
    (revision) => `刚刚在修订版本 ${revision} 被修改，查看差异`,
  ),

  // A key's history.
  history: both("History", "历史"),
  older: both("Older", "更早"),
  restCompacted: both("Earlier revisions have been compacted.", "更早的历史已被压缩。"),
  earlierLives: both("Look for earlier keys of this name", "查找更早的同名键"),
  earlierLivesCost: both(
    "Reads all changes since the last compaction, which is expensive on a large cluster.",
    "需要读取上次压缩以来的全部变更，对大型集群有一定开销。",
  ),
  nothingRemembered: both("The cluster has no history for this key.", "集群中没有该键的历史。"),
  comparedWith: both("compared with", "对比"),
  theOneBefore: both("the previous revision", "上一个版本"),
  revisionTime: both(
    {
      about: (time: string) => `about ${time}`,
      before: (time: string) => `before ${time}`,
    },
    { about: (time) => `约 ${time}`, before: (time) => `${time} 之前` },
  ),
  timesApproximate: both(
    "Times say when this member applied a revision, in your time zone.",
    "时间为本成员应用该修订版本的时刻，按你的时区显示。",
  ),
  noTimes: both(
    "This member records no times: it is Go etcd or an older release.",
    "该成员不记录时间：它是 Go 版 etcd 或较早的版本。",
  ),
  previousUnknown: both("The previous version has been compacted or is not loaded.", "上一个版本已被压缩或尚未加载。"),
  restoreDeleted: both("Restore the deleted value…", "恢复被删除的值…"),
  restore: both("Restore this…", "恢复此版本…"),

  // A value.
  showAs: both("Show as", "显示为"),
  looks: both(
    { json: "JSON", yaml: "YAML", text: "Text", kubernetes: "Kubernetes", bytes: "Bytes" },
    { json: "JSON", yaml: "YAML", text: "文本", kubernetes: "Kubernetes", bytes: "字节" },
  ),
  wrapLines: both("Wrap lines", "自动换行"),
  emptyValue: both("The value is empty.", "值为空。"),
  beginningOnly: both("Only the beginning is shown.", "仅显示开头部分。"),
  showAll: both("Show all of it", "显示全部"),
  firstBytesOnly: both(
    "Only the beginning is shown; download the value for all of it.",
    "仅显示开头部分，完整内容请下载。",
  ),
  sameText: both("No difference.", "没有差异。"),
  noKey: both("no key", "无此键"),
  byteCount: both(
    (count: number, shown: string) => (count === 1 ? "1 byte" : `${shown} bytes`),
    (_, shown) => `${shown} 字节`,
  ),
  firstDifference: both(
    (offset: string) => `first difference at offset ${offset}`,
    (offset) => `首个差异位于偏移 ${offset}`,
  ),
  finalNewlineAdded: both("final newline added", "末尾增加了换行"),
  finalNewlineRemoved: both("final newline removed", "末尾的换行被删除"),
  moreLines: both(
    (count: number) => `Show more (${count} lines left)`,
    (count) => `显示更多（还有 ${count} 行）`,
  ),
  difference: both("Difference", "差异"),
  unchangedLines: both(
    (count: number) => `${count} unchanged lines`,
    (count) => `${count} 行未改变`,
  ),

  // Writing.
  review: both("Review change", "检查更改"),
  write: both("Write", "写入"),
  editFurther: both("Continue editing", "继续编辑"),
  controlEnter: both("Ctrl+Enter", "Ctrl+Enter"),
  deletedMeanwhile: both("Not written: another client has deleted the key.", "未写入：期间有人删除了该键。"),
  formatJson: both("Format", "格式化"),
  minifyJson: both("Minify", "压缩为一行"),
  safeToRetry: both(
    "It is safe to write again: the value cannot be written twice.",
    "可以放心再次写入，不会重复写入。",
  ),
  lifetime: both("Expiry", "有效期"),
  untilDeleted: both("Never expires", "直到被删除"),
  formerLeaseEnded: both(
    "This version had a lease, which has ended. Choose when the key is to expire.",
    "该版本原有的租约已结束。请选择该键何时到期。",
  ),
  asLongAsLease: both(
    (lease: string) => `Expires with lease ${lease}`,
    (lease) => `与租约 ${lease} 相同`,
  ),
  endsAfter: both("Expires after", "到期时间"),
  seconds: both("seconds", "秒"),

  // Live.
  pause: both("Pause", "暂停"),
  goOn: both("Resume", "继续"),
  connecting: both("Connecting…", "连接中…"),
  changesSeen: both(
    (count: number, shown: string) =>
      count === 1 ? "1 change so far" : `${count === 0 ? "No" : shown} changes so far`,
    (_, shown) => `已收到 ${shown} 次变更`,
  ),
  livePaused: both(
    (count: number) => `Paused. Newer changes that are not shown: ${count}.`,
    (count) => `已暂停，有 ${count} 次较新的变更未显示。`,
  ),
  liveKeepsOnly: both(
    (count: number) => `Only the latest ${count} changes are listed.`,
    (count) => `仅列出最近的 ${count} 次变更。`,
  ),
  waitingForChanges: both("Puts and deletes appear here as they happen.", "从现在起，所有写入和删除都会显示在这里。"),
  missedChanges: both(
    (revision: string) =>
      `Revisions before ${revision} were compacted while this page was disconnected, so some changes may be missing.`,
    (revision) => `本页断开期间，修订版本 ${revision} 之前的变更已被压缩，无法显示。`,
  ),
  changeKinds: both(
    { created: "Created", changed: "Changed", deleted: "Deleted" },
    { created: "新建", changed: "修改", deleted: "删除" },
  ),
  openKey: both("Open this key", "打开该键"),

  // The cluster.
  members: both("Members", "成员"),
  member: both("Member", "成员"),
  role: both("Role", "角色"),
  thisMember: both("this member", "本成员"),
  behindLeader: both("Entries behind", "落后条目"),
  address: both("Client URLs", "客户端地址"),
  onlyLeaderHandsOver: both("Only the leader can transfer leadership:", "只有 leader 可以移交领导权："),
  openLeader: both("open its console", "打开它的控制台"),
  term: both("Term", "任期"),
  space: both("Storage", "空间"),
  spaceUsed: both(
    (size: string, quota: string) => `${size} of ${quota}`,
    (size, quota) => `${size} / ${quota}`,
  ),
  spaceFree: both(
    (free: string) => `${free} of it is free space that defragmentation reclaims.`,
    (free) => `其中 ${free} 为内部空闲，整理碎片后可释放。`,
  ),
  whatTakesIt: both("Usage by prefix", "什么占用了空间？"),
  whatTakesItCost: both(
    "Reads all keys and values once, without old revisions.",
    "会读取一遍全部键和值，不含旧修订版本。",
  ),
  countOfKeys: both("Number of keys", "键数量"),
  inNoFolder: both("Top-level keys", "不在任何目录中"),
  now: both("now", "现在"),
  ago: both(
    (time: string) => `${time} ago`,
    (time) => `${time}前`,
  ),
  lastHour: both("This member in the last hour", "本成员的最近一小时"),
  noLastHour: both("The first samples appear after ten seconds.", "十秒后会出现第一批数据。"),
  keepsNoFigures: both(
    "This member keeps no metrics history. Scrape its /metrics with Prometheus.",
    "该成员不保存历史数据；/metrics 可供 Prometheus 采集。",
  ),
  requests: both("Requests per second", "每秒请求数"),
  requestKinds: both(
    { reads: "Reads", writes: "Writes", transactions: "Transactions", leases: "Leases", others: "Others" },
    { reads: "读取", writes: "写入", transactions: "事务", leases: "租约", others: "其他" },
  ),
  disk: both("Disk latency", "磁盘"),
  most99: both("99th percentile", "99% 不超过"),
  logSync: both("WAL fsync", "日志"),
  databaseCommit: both("Backend commit", "数据库"),
  roundTrips: both("Peer round-trip time", "成员往返时间"),
  loopDelay: both("Event-loop delay", "事件循环延迟"),
  longest: both("maximum per ten seconds", "每十秒内的最大值"),
  entriesWaiting: both("Committed, not yet applied", "已提交、尚未应用"),
  entries: both("Entries", "条目"),
  databaseSize: both("Database size", "数据库大小"),
  allocated: both("On disk", "占用磁盘"),
  inUse: both("In use", "实际使用"),

  // Maintenance.
  maintenance: both("Maintenance", "维护"),
  maintenanceTasks: both(
    { snapshot: "Save a snapshot", compact: "Compact", defragment: "Defragment" },
    { snapshot: "保存快照", compact: "压缩历史", defragment: "整理碎片" },
  ),
  maintenanceReasons: both(
    {
      snapshot: "The whole database as a file, to restore the cluster from.",
      compact: "Discards old revisions of keys, so that their space can be used again.",
      defragment: "Returns free space in the database to the file system.",
    },
    {
      snapshot: "将整个数据库保存为文件，可用于恢复集群。",
      compact: "清除键的旧修订版本，使其空间可以重新使用。",
      defragment: "把数据库内部的空闲空间归还给磁盘。",
    },
  ),
  compactEffect: both(
    "All keys stay as they are now. Their history before this revision is discarded on all members and cannot be recovered. Clients that read or watch from an earlier revision get an error.",
    "所有键的当前内容保持不变。此修订版本之前的历史将在全部成员上清除，且无法恢复。仍在读取或监听更早版本的客户端会收到错误。",
  ),
  compactRevision: both("Discard history before revision", "清除此修订版本之前的历史"),
  defragmentEffect: both(
    (free: string) =>
      `Rewrites this member's database and reclaims up to ${free}. Other members are not affected. A Go etcd member serves no requests until it has finished.`,
    (free) => `将重写本成员的数据库，最多可释放 ${free}。其他成员不受影响。Go 版 etcd 的成员在完成之前不会响应请求。`,
  ),
  snapshotEffect: both(
    (size: string) =>
      `Downloads all keys and users as they are now, about ${size}. Anyone who has the file can read everything, so keep it safe. To start a cluster from it:`,
    (size) => `将下载当前的全部键和用户，约 ${size}。拿到该文件的人可以读取所有内容，请妥善保管。用它恢复集群：`,
  ),
  disarm: both("Disarm the alarm", "解除警报"),
  disarmEffect: both(
    "The cluster accepts writes again. Free space first: if the quota is still exceeded, the next write raises the alarm again. Never disarm CORRUPT while a member's data differs.",
    "集群将重新接受写入。请先腾出空间，否则下一次写入会再次触发警报。成员数据不一致时，切勿解除 CORRUPT 警报。",
  ),
  makeLeader: both("Make leader", "设为 leader"),
  makeLeaderEffect: both(
    (member: string) => `Transfers leadership to ${member}. Requests wait for a moment; none is lost.`,
    (member) => `将 leader 移交给 ${member}。请求会短暂等待，不会丢失。`,
  ),
  promote: both("Promote", "设为投票成员"),
  promoteEffect: both(
    (member: string) =>
      `${member} becomes a voting member. The request is refused until it has caught up with the leader.`,
    (member) => `${member} 将获得投票权。在追上 leader 之前，该操作会被拒绝。`,
  ),
  remove: both("Remove", "移除"),
  change: both("Change", "更改"),
  removeMember: both(
    (member: string) => `Remove ${member} from the cluster`,
    (member) => `从集群中移除 ${member}`,
  ),
  removeEffect: both(
    "The member stops and cannot rejoin with its current data. To replace a member, remove it, then add a new one with an empty data directory.",
    "该成员将停止运行，且不能带着现有数据重新加入。如需更换成员，请先移除，再以空数据目录添加新成员。",
  ),
  votersThen: both(
    (voters: number, failures: number) =>
      `The cluster then has ${voters === 1 ? "1 voter" : `${voters} voters`} and ${
        failures === 0 ? "tolerates no failure" : `tolerates ${failures} ${failures === 1 ? "failure" : "failures"}`
      }.`,
    (voters, failures) =>
      `之后集群有 ${voters} 个投票成员，${failures === 0 ? "任何一个都不能停止" : `最多可容忍 ${failures} 个停止`}。`,
  ),
  addMember: both("Add a member", "添加成员"),
  addLearnerEffect: both(
    "Registers a learner; you start it afterwards. It does not vote, so it cannot affect quorum while it catches up.",
    "登记一个 learner，随后由你启动它。它没有投票权，追赶数据期间不会影响法定人数。",
  ),
  addVoterEffect: both(
    "Registers a voter, which counts towards the quorum before you have started it.",
    "登记一个投票成员，它在启动之前就计入法定人数。",
  ),
  addLosesQuorum: both(
    "All writes stop until the new member runs, and it cannot be removed before then. To avoid that, add it as a learner and promote it.",
    "新成员运行之前，所有写入都会停止，且无法将其移除。先作为 learner 添加再提升，即可避免。",
  ),
  removeLosesQuorum: both(
    "Too few of the remaining voters are running, so all writes stop.",
    "其余投票成员中运行的太少，所有写入都会停止。",
  ),
  removeServingMember: both(
    "This member serves this page, which stops working. Continue in another member's console.",
    "本页由该成员提供，移除后将无法使用。请转到其他成员的控制台。",
  ),
  removeProxiedMember: both(
    "This member serves this page, which goes on only if etcd console has another member in its --endpoints.",
    "本页的请求由该成员处理。只有 etcd console 的 --endpoints 中还有其他成员，本页才能继续使用。",
  ),
  nameTaken: both(
    (name: string) => `A member is already named ${name}.`,
    (name) => `已有名为 ${name} 的成员。`,
  ),
  urlTaken: both(
    (url: string) => `${url} is in use. Enter another client URL.`,
    (url) => `${url} 已被使用，请输入其他客户端地址。`,
  ),
  badMemberUrl: both(
    "A URL has a scheme, a host and a port, as in http://10.0.0.4:2380.",
    "地址由协议、主机和端口组成，例如 http://10.0.0.4:2380。",
  ),
  clientAddress: both("Client URL", "客户端地址"),
  memberName: both("Name", "名称"),
  peerAddress: both("Peer URL", "供其他成员连接的地址"),
  asLearner: both(
    "As a learner, to be promoted later or to run as a replica",
    "作为 learner，之后设为投票成员或作为副本运行",
  ),
  startMember: both("Now start it", "现在启动它"),
  startMemberHow: both(
    "Run this on its machine, with an empty data directory. Set any variables in it, and add the other flags that your members have, such as --client-cert-auth.",
    "在目标机器上以空数据目录运行。请设置其中的变量，并加上其他成员使用的参数，例如 --client-cert-auth。",
  ),

  // Users and roles.
  access: both("Access", "访问权限"),
  nothing: both("Nothing", "无"),
  upTo: both("up to, excluding,", "至（不含）"),
  theLast: both("the last", "最后一个键"),
  mayRead: both("May read", "可读取"),
  mayWrite: both("May write", "可写入"),
  authIsOn: both("Authentication is enabled.", "所有人都需要登录。"),
  authIsOff: both(
    "Authentication is disabled: any client that reaches a member can read and change everything. Users and roles take effect once it is enabled.",
    "目前无需登录：能连到成员的人都可以读取和修改一切。可以先准备好用户和角色，启用登录后才会生效。",
  ),
  enableAuth: both("Enable authentication…", "启用登录…"),
  disableAuth: both("Disable authentication…", "停用登录…"),
  authOnEffect: both(
    "All clients must authenticate immediately; requests without credentials are refused.",
    "启用后，所有客户端立即需要通过身份验证，否则会被拒绝。",
  ),
  thenSignIn: both("You then sign in here with a password.", "此后你需要在此用密码登录。"),
  thenCertified: both(
    (user: string) => `Your client certificate then identifies you as ${user}.`,
    (user) => `此后你的客户端证书会将你识别为 ${user}。`,
  ),
  authIsOnAlready: both("Authentication is already enabled.", "身份验证已经启用。"),
  authOffEffect: both(
    "Any client that reaches a member can then read and change everything. Users and roles are kept.",
    "停用后，能连到成员的人都可以读取和修改一切。用户和角色会保留。",
  ),
  passwordOfNew: both(
    (user: string) => `Password for the new user ${user}`,
    (user) => `为即将创建的 ${user} 用户设置密码`,
  ),
  passwordReplaced: both(
    (user: string) => `This replaces the password of ${user}. If clients use that password, enter it.`,
    (user) => `这会替换 ${user} 的密码。若有客户端在使用该密码，请输入原密码。`,
  ),
  hasNoPassword: both(
    (user: string) => `The user ${user} was added with --no-password, and cannot get a password.`,
    (user) => `用户 ${user} 是以 --no-password 添加的，无法设置密码。`,
  ),
  chooseOtherUser: both(
    "Give the password and the root role to another user, or leave root as it is.",
    "请把密码和 root 角色交给另一个用户，或保持 root 不变。",
  ),
  otherRootUser: both("User that gets the root role", "获得 root 角色的用户"),
  passwordSetBeforeAuth: both(
    (user: string) => `The user ${user} now has this password. It is safe to repeat the step.`,
    (user) => `用户 ${user} 已改用此密码。可以放心重试。`,
  ),
  addedWithoutRoles: both(
    (user: string) => `The user ${user} was added, but may lack some of its roles.`,
    (user) => `已添加用户 ${user}，但可能还缺少部分角色。`,
  ),
  someRolesChanged: both("Some of the roles have been changed.", "部分角色已更改。"),
  repeatPassword: both("Repeat it", "再输入一次"),
  passwordsDiffer: both("The two passwords differ.", "两次输入的密码不同。"),
  keepRoot: both("Leave root as it is", "保持 root 不变"),
  lockoutRisk: both(
    "If root has no password, or you do not know it, you cannot sign in as root to undo this.",
    "如果 root 没有密码或你不知道密码，将无法以 root 登录来撤销此操作。",
  ),
  authOnCertificate: both(
    "With Go etcd, the console then cannot use a client certificate that has a common name.",
    "如果成员是 Go etcd，此后控制台不能使用带通用名称的客户端证书。",
  ),
  ownRootLost: both(
    "You are signed in as this user, and can then no longer manage users or the cluster.",
    "你正以该用户登录，此后将无法管理用户和集群。",
  ),
  ownUserLost: both(
    "You are signed in as this user, and cannot sign in as it again.",
    "你正以该用户登录，此后将无法再以它登录。",
  ),
  users: both("Users", "用户"),
  rolesOfUser: both("Roles", "角色"),
  addUser: both("Add a user", "添加用户"),
  save: both("Save", "保存"),
  rolesOf: both(
    (user: string) => `Roles of ${user}`,
    (user) => `${user} 的角色`,
  ),
  rolesEffect: both("The combined permissions of the roles apply immediately.", "各角色的权限合并后立即生效。"),
  passwordOf: both(
    (user: string) => `New password for ${user}`,
    (user) => `为 ${user} 设置新密码`,
  ),
  passwordEffect: both(
    "Clients that use the old one are refused, and their watches on members of etcd-ts end.",
    "仍使用旧密码的客户端会被拒绝，它们在 etcd-ts 成员上的监听也会结束。",
  ),
  newPassword: both("New password", "新密码"),
  deleteUser: both(
    (user: string) => `Delete the user ${user}`,
    (user) => `删除用户 ${user}`,
  ),
  deleteUserEffect: both(
    "Clients that use it are refused at once. No keys are deleted.",
    "使用该用户的客户端会立即被拒绝。不会删除任何键。",
  ),
  roleName: both("Role", "角色"),
  permissions: both("Permission", "权限"),
  permissionKinds: both(
    { READ: "read", WRITE: "write", READWRITE: "read and write" },
    { READ: "读取", WRITE: "写入", READWRITE: "读写" },
  ),
  rootMayAll: both("everything, users and members included", "一切操作，包括管理用户和成员"),
  revoke: both("Revoke", "撤销"),
  permit: both("Grant permission", "授予权限"),
  permitTo: both(
    (role: string) => `Grant a permission to the role ${role}`,
    (role) => `为 ${role} 授予权限`,
  ),
  keysBeginningWith: both("All keys with this prefix", "以此开头的全部键"),
  enterKey: both("Enter the key.", "请输入键。"),
  oneKey: both("Only this key", "仅此键"),
  emptyForAll: both("Key or prefix; an empty prefix means all keys", "键或前缀；留空表示全部键"),
  addRole: both("Add a role", "添加角色"),
  addRoleEffect: both("A new role has no permissions until you grant some.", "新角色没有任何权限，需随后授予。"),
  deleteRole: both(
    (role: string) => `Delete the role ${role}`,
    (role) => `删除角色 ${role}`,
  ),
  rightLost: both(
    (right: string, keys: string) =>
      `This replaces the role's permission for ${keys}, and takes away its right to ${right}. To keep that, choose “read and write”.`,
    (right, keys) => `这会替换该角色对 ${keys} 的现有权限，并收回${right}权限。如需保留，请选择“读写”。`,
  ),
  roleChanged: both("Another client has changed this role.", "其他客户端已修改该角色。"),
  mayAffectUnlisted: both(
    (count: number) => `The ${count} users that are not listed may have this role.`,
    (count) => `未列出的 ${count} 个用户也可能拥有该角色。`,
  ),
  affected: both(
    (users: string) => (users === "" ? "No user has this role." : `This applies at once to: ${users}.`),
    (users) => (users === "" ? "目前没有用户拥有该角色。" : `将立即影响：${users}。`),
  ),

  // Leases, and what is held with them.
  leases: both("Leases", "租约"),
  findLease: both("Find by ID or key", "按 ID 或键查找"),
  noMatch: both("Nothing matches.", "没有匹配项。"),
  leasesHeld: both("Not live while the pointer is on Revoke.", "指针位于“终止”上时暂停更新。"),
  leaseSearchPartial: both(
    (count: string) => `Beyond the first ${count} leases, only IDs and the beginnings of keys are found.`,
    (count) => `前 ${count} 个租约之外，只能按 ID 或键的开头查找。`,
  ),
  noLeases: both("There are no leases.", "目前没有租约。"),
  leasesAre: both(
    "When a lease expires, its keys are deleted. Clients keep leases alive to register services and to hold locks.",
    "租约若无人续期，到期时会删除其下的键。服务注册和锁都依赖它。",
  ),
  locks: both("Locks and elections", "锁与选举"),
  noLocks: both("There are no locks or elections.", "目前没有锁或选举。"),
  held: both("Held by", "持有者"),
  waiting: both("Waiting", "等待者"),
  nobody: both("nobody", "无"),
  timeLeftOf: both("Time left", "剩余时间"),
  ofGranted: both(
    (time: string) => `of ${time}`,
    (time) => `共 ${time}`,
  ),
  keysOfLease: both("Keys", "键"),
  endLease: both("Revoke", "终止"),
  endLeaseEffect: both(
    (keys: number) =>
      keys === 0
        ? "No key is attached to it. Its next keepalive fails."
        : `Deletes ${keys === 1 ? "the key" : `the ${keys} keys`} of the lease now. A lock that is held with it passes to the next waiter.`,
    (keys) =>
      keys === 0
        ? "没有键绑定在该租约上。续期方会得知它已不存在。"
        : `将立即删除该租约下的 ${keys} 个键。以它持有的锁会交给下一个等待者。`,
  ),
  showMore: both("Show more", "显示更多"),
  locksOfShown: both(
    (shown: string, all: string) =>
      `Only the locks of ${shown} of ${all} leases are listed, because there are too many keys to search.`,
    (shown, all) => `基于 ${all} 个租约中的 ${shown} 个。`,
  ),
  keysHidden: both("You may not read its keys.", "你无权查看其中的键。"),
};

type Table = typeof table;

export type Words = { readonly [Name in keyof Table]: Table[Name]["en"] };

const names = Object.keys(table) as (keyof Table)[];

function pick(language: Language): Words {
  return Object.fromEntries(names.map((name) => [name, table[name][language]])) as unknown as Words;
}

const byLanguage: Readonly<Record<Language, Words>> = { en: pick("en"), zh: pick("zh") };

export function wordsIn(language: Language): Words {
  return byLanguage[language];
}
