/** The texts of the Load page. */

import { both } from "./both.js";

export const loadWords = {
  load: both("Load", "负载"),
  loadViews: both({ requests: "Requests", quotas: "Quotas" }, { requests: "请求", quotas: "配额" }),
  loadNeedsRoot: both(
    "Only a user with the root role may see who loads the cluster and manage quotas, because that shows other users' keys and addresses.",
    "只有拥有 root 角色的用户才能查看集群负载来源和管理配额，因为其中包含其他用户的键和地址。",
  ),
  loadNotOffered: both(
    "This member is Go etcd or an older release. It does not measure who loads it, and it does not enforce quotas. Its request totals are in /metrics and its slow requests in its log. In a mixed cluster, open the console of a current etcd-ts member.",
    "该成员是 Go 版 etcd 或较早的版本：它不统计负载来源，也不执行配额。请求总量见 /metrics，慢请求见其日志。在混合集群中，请打开当前版本 etcd-ts 成员的控制台。",
  ),
  loadScope: both(
    (member: string, seconds: number) =>
      `Requests that ${member} served in the last ${seconds} seconds, this page's included.`,
    (member, seconds) => `${member} 在最近 ${seconds} 秒内处理的请求，包括本页发出的请求。`,
  ),
  loadElsewhere: both(
    "Each member measures its own clients. For the others:",
    "每个成员只统计自己的客户端。查看其他成员：",
  ),
  prefixDepth: both("Prefix depth", "前缀层级"),
  loadPaused: both("Paused. These figures are from before the pause.", "已暂停，以下是暂停之前的数据。"),
  measuring: both("Measuring…", "正在统计…"),
  noRequests: both("No requests.", "没有请求。"),
  noLaggingWatchers: both("No watcher is behind.", "没有落后的 watcher。"),
  loadTables: both(
    {
      titles: {
        prefixes: "Busiest prefixes",
        users: "Busiest users",
        addresses: "Busiest addresses",
        lagging: "Lagging watchers",
        slowest: "Slowest requests since this view was opened",
      },
      unnamed: { prefixes: "(no prefix)", users: "(not signed in)", addresses: "(local)" },
      columns: {
        prefixes: "Prefix",
        users: "User",
        addresses: "Address",
        requests: "Requests/s",
        received: "Received",
        sent: "Sent",
        errors: "Errors/s",
        behind: "Revisions behind",
        queued: "Queued",
        method: "Method",
        latency: "Latency",
        time: "Time",
      },
    },
    {
      titles: {
        prefixes: "最繁忙的前缀",
        users: "最繁忙的用户",
        addresses: "最繁忙的地址",
        lagging: "落后的 watcher",
        slowest: "打开本页以来最慢的请求",
      },
      unnamed: { prefixes: "（无前缀）", users: "（未登录）", addresses: "（本地）" },
      columns: {
        prefixes: "前缀",
        users: "用户",
        addresses: "地址",
        requests: "请求/秒",
        received: "接收",
        sent: "发送",
        errors: "错误/秒",
        behind: "落后修订版本",
        queued: "排队中",
        method: "方法",
        latency: "延迟",
        time: "时间",
      },
    },
  ),

  noQuotas: both(
    "There are no quota rules. A rule limits what a prefix may hold, or what a user may do.",
    "目前没有配额规则。规则可以限制某个前缀的存储量，或某个用户的请求。",
  ),
  quotaScope: both(
    "Bytes and keys count for the whole cluster. Everything else counts for this member, violations since it started.",
    "字节数和键数量按整个集群计算；其余按本成员计算，违规次数自其启动起累计。",
  ),
  quotasNotEnforced: both(
    (members: string) => `Quotas are not enforced for clients of Go etcd or an older release: ${members}.`,
    (members) => `以下成员是 Go 版 etcd 或较早的版本，其客户端不受配额限制：${members}。`,
  ),
  quotaTable: both(
    {
      columns: { subject: "Applies to", use: "Use and limits", mode: "Mode", violations: "Violations" },
      kinds: { prefix: "Prefix", user: "User" },
      modes: {
        enforced: "Enforced",
        reportOnly: "Report only",
        invalid: "Invalid, not enforced",
        unmatched: "Matches nobody",
        certificatesOnly: "Only for a certificate of this name",
      },
    },
    {
      columns: { subject: "适用于", use: "用量与上限", mode: "模式", violations: "违规次数" },
      kinds: { prefix: "前缀", user: "用户" },
      modes: {
        enforced: "强制执行",
        reportOnly: "仅报告",
        invalid: "无效，未执行",
        unmatched: "不匹配任何人",
        certificatesOnly: "仅对同名证书生效",
      },
    },
  ),
  quotaUnmatched: both(
    { authDisabled: "Authentication is disabled.", noSuchUser: "There is no such user." },
    { authDisabled: "身份验证未启用。", noSuchUser: "该用户不存在。" },
  ),
  quotaLimits: both(
    {
      bytes: "Size",
      keys: "Keys",
      requestsPerSecond: "Requests per second",
      bytesPerSecond: "Bytes per second",
      watchers: "Watchers",
      leases: "Leases",
    },
    {
      bytes: "大小",
      keys: "键数量",
      requestsPerSecond: "每秒请求数",
      bytesPerSecond: "每秒字节数",
      watchers: "watcher 数量",
      leases: "租约数量",
    },
  ),
  addQuota: both("Add a quota", "添加配额"),
  quotaNamed: both(
    (name: string) => `Quota ${name}`,
    (name) => `配额 ${name}`,
  ),
  quotaKinds: both({ prefix: "Keys with a prefix", user: "A user" }, { prefix: "某个前缀下的键", user: "某个用户" }),
  quotaSubjects: both(
    { prefix: "Prefix; empty means all keys", user: "User, or common name of a client certificate" },
    { prefix: "前缀；留空表示全部键", user: "用户名，或客户端证书的通用名称" },
  ),
  noLimit: both("No limit", "不限"),
  quotaEffects: both(
    {
      prefix: "Give a size such as 500MB or 2GiB. At its limit, the prefix can still be read and deleted from.",
      user: "These limits apply on each member. Give bytes as in 500kB or 10MiB.",
    },
    {
      prefix: "大小可写作 500MB 或 2GiB。达到上限后，仍可读取和删除该前缀下的键。",
      user: "这些上限在每个成员上分别生效。字节数可写作 500kB 或 10MiB。",
    },
  ),
  reportOnly: both("Report only: count what the rule would refuse", "仅报告：只统计规则将会拒绝的请求"),
  deleteQuotaEffect: both(
    "Deletes the rule and lifts its limits. No other key is deleted.",
    "删除该规则并解除其限制，不会删除其他键。",
  ),
  quotaRefusals: both(
    {
      name: "A name has 1 to 63 letters, digits, dots, underscores or hyphens.",
      user: "Name a user other than root.",
      prefix: "The prefix of a rule must be UTF-8.",
      size: "give a size such as 1000, 500MB or 2GiB.",
      count: "give a whole number, in digits only.",
      rate: "A rate must be at least 1.",
      noLimit: "Give at least one limit.",
      exists: "A quota with this name exists.",
      changed: "Another client has changed this quota. Close this dialog to see it.",
    },
    {
      name: "名称由 1 到 63 个字母、数字、点、下划线或连字符组成。",
      user: "请指定 root 以外的用户。",
      prefix: "规则的前缀必须是 UTF-8。",
      size: "请输入 1000、500MB 或 2GiB 这样的大小。",
      count: "请输入只含数字的整数。",
      rate: "速率至少为 1。",
      noLimit: "请至少设置一项上限。",
      exists: "已存在同名配额。",
      changed: "其他客户端已修改该配额。关闭对话框后可查看。",
    },
  ),
};
