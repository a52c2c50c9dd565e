/** The texts about the members' resources, and about settings that differ. */

import { resourceWords as english, type ResourceFigures } from "@etcd-ts/api";
import { formatBytes } from "../basics/format-bytes.js";
import { both } from "./both.js";

const dataDisk = (member: string): string => `${member} 的数据磁盘`;
const walDisk = (member: string): string => `${member} 的 WAL 磁盘`;
const itself = (member: string): string => member;
const validityEffect = "在有效期之外无法建立新连接，但已有的连接仍可使用。";

export const resourceWords = {
  uptime: both("Uptime", "运行时间"),
  resources: both("Resources", "资源"),
  resource: both("Resource", "资源"),
  resourceNames: both(
    {
      "data-disk-bytes": "Data disk",
      "data-disk-inodes": "Inodes of the data disk",
      "wal-disk-bytes": "WAL disk",
      "wal-disk-inodes": "Inodes of the WAL disk",
      "storage-quota": "Storage quota",
      "memory-quota": "Memory quota",
      "client-connections": "Busy client connections",
      "address-connections": "Connections from one address",
      "peer-connections": "Peer connections",
      "file-descriptors": "File descriptors",
      "server-certificate": "Server certificate",
      "client-ca": "Client CA",
      "peer-certificate": "Peer certificate",
      "peer-client-certificate": "Peer client certificate",
      "peer-ca": "Peer CA",
    },
    {
      "data-disk-bytes": "数据磁盘",
      "data-disk-inodes": "数据磁盘的 inode",
      "wal-disk-bytes": "WAL 磁盘",
      "wal-disk-inodes": "WAL 磁盘的 inode",
      "storage-quota": "存储配额",
      "memory-quota": "内存配额",
      "client-connections": "使用中的客户端连接",
      "address-connections": "来自单个地址的连接",
      "peer-connections": "peer 连接",
      "file-descriptors": "文件描述符",
      "server-certificate": "服务端证书",
      "client-ca": "客户端 CA",
      "peer-certificate": "peer 证书",
      "peer-client-certificate": "peer 客户端证书",
      "peer-ca": "peer CA",
    },
  ),
  resourceCells: both(
    {
      used: (used: string, limit: string): string => `${used} of ${limit}`,
      free: (free: string, limit: string): string => `${free} of ${limit} free`,
      low: (text: string): string => `${text} (low)`,
      exhausted: (text: string): string => `${text} (exhausted)`,
      until: (date: string): string => `until ${date}`,
      expired: (date: string): string => `expired on ${date}`,
      notValidYet: "not valid yet",
    },
    {
      used: (used: string, limit: string): string => `${used} / ${limit}`,
      free: (free: string, limit: string): string => `剩余 ${free} / ${limit}`,
      low: (text: string): string => `${text}（不足）`,
      exhausted: (text: string): string => `${text}（已耗尽）`,
      until: (date: string): string => `有效期至 ${date}`,
      expired: (date: string): string => `已于 ${date} 过期`,
      notValidYet: "尚未生效",
    },
  ),
  resourceTexts: both(
    { ...english, formatSize: formatBytes },
    {
      formatSize: formatBytes,
      resourceSubjects: {
        "data-disk-bytes": dataDisk,
        "data-disk-inodes": dataDisk,
        "wal-disk-bytes": walDisk,
        "wal-disk-inodes": walDisk,
        "storage-quota": (member: string): string => `${member} 的数据库`,
        "memory-quota": (member: string): string => `${member} 的键和租约`,
        "client-connections": itself,
        "address-connections": itself,
        "peer-connections": itself,
        "file-descriptors": itself,
        "server-certificate": (member: string): string => `${member} 的服务端证书（--cert-file）`,
        "client-ca": (member: string): string => `${member} 的客户端 CA（--trusted-ca-file）`,
        "peer-certificate": (member: string): string => `${member} 的 peer 证书（--peer-cert-file）`,
        "peer-client-certificate": (member: string): string =>
          `${member} 的 peer 客户端证书（--peer-client-cert-file）`,
        "peer-ca": (member: string): string => `${member} 的 peer CA（--peer-trusted-ca-file）`,
      },
      resourceFigures: {
        disk: ({ subject, left, needed }: ResourceFigures): string =>
          `${subject}剩余 ${left}，而该成员需要 ${needed}。`,
        inodes: ({ subject, left, limit }: ResourceFigures): string =>
          `${subject}共有 ${limit} 个 inode，剩余 ${left} 个。`,
        storage: ({ subject, used, share, limit }: ResourceFigures): string =>
          `${subject}占用 ${used}，为配额 ${limit} 的 ${share}。`,
        memory: ({ subject, share, limit }: ResourceFigures): string =>
          `${subject}占用了内存配额 ${limit} 的 ${share}。`,
        clients: ({ subject, used, limit }: ResourceFigures): string =>
          `${subject} 有 ${used} 个使用中的客户端连接，上限为 ${limit}。`,
        address: ({ subject, used, limit }: ResourceFigures): string =>
          `某个地址与 ${subject} 有 ${used} 个连接，单个地址的上限为 ${limit}。`,
        peers: ({ subject, used, limit }: ResourceFigures): string =>
          `${subject} 的 peer 端口有 ${used} 个连接，上限为 ${limit}。`,
        files: ({ subject, used, limit }: ResourceFigures): string =>
          `${subject} 使用了 ${used} 个文件描述符，上限为 ${limit}。`,
      },
      willExpire: (subject: string, date: string): string => `${subject}将于 ${date} 过期。`,
      hasExpired: (subject: string, date: string): string => `${subject}已于 ${date} 过期。`,
      notValidYet: (subject: string): string => `${subject}尚未生效。`,
      alsoAffected: (members: string): string => `${members} 也受此影响。`,
      resourceEffects: {
        disk: "成员无法写入时会退出。",
        inodes: "成员无法创建文件时会退出。",
        storage: "达到 100% 时，集群会拒绝写入。",
        memory: "达到 100% 时，投票成员会触发 NOSPACE，副本会停止服务。",
        clients: "达到上限时，成员会关闭新连接。",
        address: "达到上限时，成员会关闭来自该地址的新连接。",
        peers: "达到上限时，其他成员无法与它建立连接。",
        files: "达到上限时，成员无法接受连接，并且可能退出。",
        certificate: validityEffect,
        authority: validityEffect,
      },
      resourceRemedies: {
        disk: "请释放该磁盘的空间或扩容。不要删除 WAL 或数据库文件（docs/incidents/space.md）。",
        inodes: "请删除该磁盘上其他程序的文件。不要删除 WAL 或数据库文件（docs/incidents/space.md）。",
        memory:
          "请为所有成员增加内存（容器的限制或 --memory-limit-bytes），或删除键并压缩。--quota-backend-bytes 对此无效。",
        clients:
          "请找出占用连接的客户端；如果它泄漏了 watch，请重启它。否则请提高 --max-client-connections 和打开文件数的上限（docs/incidents/connections.md）。",
        address:
          "请找出该地址上的客户端；如果它泄漏了连接，请重启它。否则请提高 --max-connections-per-address（docs/incidents/connections.md）。",
        peers: "请找出占用连接的程序。只有成员才应访问 peer 端口（docs/incidents/connections.md）。",
        files: "请提高打开文件数的上限（ulimit -n 或 LimitNOFILE），并逐个重启成员。",
        certificate: "请用新的证书和私钥覆盖旧文件。成员无需重启即可使用（docs/operations/certificates.md）。",
        authority:
          "暂时不要重启任何成员。请先把新的 CA 加入 CA 文件，再用它签发的证书覆盖旧证书（docs/operations/certificates.md）。",
      },
      checkValidity: "请检查该成员和签发证书的机器的时钟，或恢复之前的文件。",
      foundSettingsDiffer: (flag: string, values: string): string => `各成员的 --${flag} 不一致：${values}。`,
      settingEffects: {
        "quota-backend-bytes": "最小的配额用尽时，整个集群都会停止写入。",
        "auth-token": "启用认证后，一个成员签发的令牌会被另一个成员拒绝。",
        "election-timeout": "超时较短的成员会放弃其他成员仍在跟随的 leader。",
      },
      alignSetting: "请为所有成员设置相同的值，并逐个重启。",
    },
  ),
};
