/** The texts of import, export and restoring a folder. */

import { importCaveats } from "@etcd-ts/ctl/transfer";
import { both } from "./both.js";

export const transferWords = {
  exportKeys: both("Export", "导出"),
  exporting: both("Exporting", "正在导出"),
  importKeys: both("Import", "导入"),
  importHow: both(
    "Choose a JSON, YAML or .env file, a file exported here, or the output of etcdctl get --write-out=json or consul kv export. You see a preview before anything is written.",
    "选择 JSON、YAML 或 .env 文件、从这里导出的文件，或 etcdctl get --write-out=json、consul kv export 的输出。写入前会先显示将要更改的内容。",
  ),
  importFormat: both("Format", "格式"),
  detectFormat: both("Detect", "自动识别"),
  importFormats: both(
    { keys: "Export or etcdctl", json: "Plain JSON", yaml: "YAML", env: ".env" },
    { keys: "导出文件或 etcdctl", json: "普通 JSON", yaml: "YAML", env: ".env" },
  ),
  importFormatNotes: both(
    {
      keys: "Read as an export or as the output of etcdctl or Consul. Keys keep their full names, whichever folder is open.",
      json: "Read as plain JSON. Nested objects become folders under the prefix.",
      yaml: "Read as YAML. Nested mappings become folders under the prefix, and values are stored as they are written.",
      env: "Read as .env, by the rules of node --env-file. Each variable becomes a key under the prefix. References such as $HOME are not expanded.",
    },
    {
      keys: "按导出文件或 etcdctl、Consul 的输出读取。键按完整名称写入，与当前目录无关。",
      json: "按普通 JSON 读取。嵌套对象成为前缀下的目录。",
      yaml: "按 YAML 读取。嵌套映射成为前缀下的目录，值按原样保存。",
      env: "按 .env 读取，规则与 node --env-file 相同。每个变量成为前缀下的一个键，$HOME 之类的引用不会展开。",
    },
  ),
  importCaveats: both(importCaveats, {
    cutAtHash: "引号之外的 # 表示注释开始。如果 # 是值的一部分，请给值加上引号：",
    escapedLineFeed: "双引号中的 \\n 表示换行。如果它是路径的一部分，请改用单引号：",
    redefined: "同一名称有多个值时，以最后一个为准：",
    consulFlags: "etcd 无法保存 Consul 的 flags，以下键的 flags 将被丢弃：",
  }),
  importPrefix: both("Into the prefix", "导入到前缀"),
  importFirst: both("Or import keys from a file.", "也可以从文件导入键。"),
  chooseFile: both("File of keys", "键文件"),
  importRefused: both(
    (line: number | undefined, cause: string) =>
      `Nothing was imported. ${line === undefined ? "" : `Line ${line}: `}${cause}`,
    (line, cause) => `未导入任何内容。${line === undefined ? "" : `第 ${line} 行：`}${cause}`,
  ),
  importPlan: both(
    (created: string, changed: string, same: string) =>
      `${created} to create, ${changed} to change, ${same} unchanged.`,
    (created, changed, same) => `将新建 ${created} 个、修改 ${changed} 个，${same} 个与现在相同。`,
  ),
  importSkipped: both(
    (count: string) => `${count} skipped.`,
    (count) => `跳过 ${count} 个。`,
  ),
  importPartial: both(
    "etcdctl stopped at its limit, so the file holds only a part of the range.",
    "etcdctl 达到了数量上限，文件只包含该范围内的部分键。",
  ),
  importJsonValues: both(
    (count: number) =>
      `${count === 1 ? "1 value is" : `${count} values are`} not a string in the file, and will be stored as JSON text.`,
    (count) => `文件中有 ${count} 个值不是字符串，将按 JSON 文本保存。`,
  ),
  importLists: both(
    (count: number) => `Lists and empty objects are stored as JSON text; the file has ${count}.`,
    (count) => `列表和空对象将按 JSON 文本保存，文件中共有 ${count} 个。`,
  ),
  missingLeases: both(
    (count: number) =>
      `${count === 1 ? "1 key has" : `${count} keys have`} a lease that does not exist in this cluster`,
    (count) => `有 ${count} 个键的租约在本集群中不存在`,
  ),
  missingLeasePolicies: both(
    { skip: "Skip", grant: "Grant a new lease with the same TTL", detach: "Write without a lease, never to expire" },
    { skip: "跳过", grant: "创建 TTL 相同的新租约", detach: "不带租约写入，永不过期" },
  ),
  leasesLost: both(
    (count: number) =>
      count === 1
        ? "1 existing key loses its lease, and no longer expires with it."
        : `${count} existing keys lose their leases, and no longer expire with them.`,
    (count) => `有 ${count} 个现有的键将脱离其租约，不再随之到期。`,
  ),
  losesLease: both(
    (id: string) => `Loses lease ${id}`,
    (id) => `脱离租约 ${id}`,
  ),
  newLease: both("New lease", "新租约"),
  writing: both("Writing", "正在写入"),
  writeCount: both(
    (count: number) => (count === 1 ? "Write 1 key" : `Write ${count} keys`),
    (count) => `写入 ${count} 个键`,
  ),
  writtenCount: both(
    (count: number, shown: string) => (count === 1 ? "1 key written." : `${shown} keys written.`),
    (_, shown) => `已写入 ${shown} 个键。`,
  ),
  restoreFolder: both("Restore to this revision…", "恢复到此修订版本…"),
  restoreTo: both(
    (prefix: string | undefined, revision: string) => `Restore ${prefix ?? "all keys"} to revision ${revision}`,
    (prefix, revision) => `将${prefix === undefined ? "全部键" : ` ${prefix} `}恢复到修订版本 ${revision}`,
  ),
  restorePlan: both(
    (created: number, changed: number, deleted: number) =>
      `${created} to create, ${changed} to change, ${deleted} to delete.`,
    (created, changed, deleted) => `将新建 ${created} 个、修改 ${changed} 个、删除 ${deleted} 个。`,
  ),
  restoreLeased: both(
    (count: number) =>
      `Not restored: ${count === 1 ? "1 key" : `${count} keys`} with a lease. Such keys belong to running clients, as locks do.`,
    (count) => `有 ${count} 个带租约的键不会恢复。这类键（例如锁）属于正在运行的客户端。`,
  ),
  restoreTooLarge: both(
    "The difference is larger than 256 MB. Restore smaller folders, or a backup.",
    "差异超过 256 MB。请分别恢复较小的目录，或从备份恢复。",
  ),
  restoreCount: both(
    (count: number) => (count === 1 ? "Restore 1 key" : `Restore ${count} keys`),
    (count) => `恢复 ${count} 个键`,
  ),
  restoredCount: both(
    (count: number) => (count === 1 ? "1 key restored." : `${count} keys restored.`),
    (count) => `已恢复 ${count} 个键。`,
  ),
  restoreIncomplete: both(
    (count: number, total: number) =>
      `${count} of ${total} keys restored. The restore was interrupted, or another client changed one of the remaining keys. Restore again to see what still differs.`,
    (count, total) =>
      `已恢复 ${total} 个键中的 ${count} 个。操作被中断，或其他客户端修改了剩余的某个键。请再次恢复，查看剩余差异。`,
  ),
  importIncomplete: both(
    (count: string, total: string) =>
      `${count} of ${total} keys written. The import was interrupted, or another client changed one of the remaining keys. Import the file again to see what still differs.`,
    (count, total) =>
      `已写入 ${total} 个键中的 ${count} 个。导入被中断，或其他客户端修改了剩余的某个键。请重新导入该文件，查看剩余差异。`,
  ),
};
