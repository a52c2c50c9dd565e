/** The texts of the editor, and of copying and renaming. */

import { both } from "./both.js";

export const editingWords = {
  syntax: both("Syntax", "语法"),
  validSyntax: both(
    (syntax: string) => `Valid ${syntax}`,
    (syntax) => `有效的 ${syntax}`,
  ),
  invalidSyntax: both(
    (syntax: string, line: number, column: number) => `Invalid ${syntax} at line ${line}, column ${column}.`,
    (syntax, line, column) => `${syntax} 无效：第 ${line} 行，第 ${column} 列。`,
  ),
  syntaxUnchecked: both(
    "The syntax is not checked: the value is too long, or the parser could not be loaded.",
    "未检查语法：值太长，或无法加载解析器。",
  ),
  /** By CodeMirror's English text. */
  editorPhrases: both<Readonly<Record<string, string>>>(
    {},
    {
      Find: "查找",
      Replace: "替换",
      next: "下一个",
      previous: "上一个",
      all: "全部",
      "match case": "区分大小写",
      regexp: "正则表达式",
      "by word": "全词匹配",
      replace: "替换",
      "replace all": "全部替换",
      close: "关闭",
      "Go to line": "跳转到行",
      go: "跳转",
      "current match": "当前匹配",
      "on line": "所在行",
      "replaced match on line $": "已替换第 $ 行的匹配",
      "replaced $ matches": "已替换 $ 处匹配",
      "Control character": "控制字符",
      "Selection deleted": "已删除所选内容",
    },
  ),
  upload: both("Upload file…", "上传文件…"),
  replaceValue: both("Replace…", "替换…"),
  chooseAnotherExpiry: both("Choose another expiry, and write again.", "请另选有效期，然后再次写入。"),
  binaryNotEditable: both(
    "This value is not UTF-8 text, or contains control characters. It cannot be edited here, and is written byte for byte.",
    "该值不是 UTF-8 文本或含有控制字符，无法在此编辑，将按原样逐字节写入。",
  ),
  uploadTooLarge: both(
    (name: string, size: string) =>
      `${name} has ${size}, and the console uploads at most 10 MB. By default a member accepts 1.5 MB.`,
    (name, size) => `${name} 有 ${size}，控制台最多上传 10 MB。成员默认只接受 1.5 MB。`,
  ),

  changedMeanwhile: both(
    (revision: string) => `Not written: another client changed the key at revision ${revision}.`,
    (revision) => `未写入：其他客户端已在修订版本 ${revision} 修改了该键。`,
  ),
  createdMeanwhile: both(
    (revision: string) => `Not written: the key already exists. It was written at revision ${revision}.`,
    (revision) => `未写入：该键已存在，写入于修订版本 ${revision}。`,
  ),
  leaseChangedMeanwhile: both(
    "Its lease has changed too; check the expiry below.",
    "其租约也已改变，请检查下方的有效期。",
  ),
  overwriteChoices: both(
    {
      changed: "Overwrite the other client's change",
      created: "Overwrite the existing key",
      deleted: "Create the deleted key again",
    },
    { changed: "覆盖其他客户端的更改", created: "覆盖已存在的键", deleted: "重新创建已删除的键" },
  ),
  theirChange: both("What the other client changed", "其他客户端的更改"),
  yourWrite: both("What overwriting would change", "覆盖将产生的更改"),
  keepBoth: both("Keep both changes", "保留双方的更改"),
  keepBothHow: both(
    "They touch different lines. You review the result first.",
    "双方修改的是不同的行。写入前可先检查结果。",
  ),

  copyActions: both({ copy: "Copy to…", rename: "Rename…" }, { copy: "复制到…", rename: "重命名…" }),
  copyTitles: both(
    { copy: (name: string) => `Copy ${name}`, rename: (name: string) => `Rename ${name}` },
    { copy: (name) => `复制 ${name}`, rename: (name) => `重命名 ${name}` },
  ),
  copyTargets: both({ key: "New name", folder: "New prefix" }, { key: "新名称", folder: "新前缀" }),
  preview: both("Preview", "预览"),
  copyPlan: both(
    (created: number, overwritten: number) => `${created} to create, ${overwritten} to overwrite.`,
    (created, overwritten) => `将新建 ${created} 个、覆盖 ${overwritten} 个。`,
  ),
  renameEffect: both(
    "The old names are deleted. Their history stays under the old names.",
    "旧名称将被删除，其历史仍保留在旧名称下。",
  ),
  copyLeases: both(
    (count: number) =>
      count === 1
        ? "1 key has a lease, and keeps it under its new name."
        : `${count} keys have a lease, and keep it under their new names.`,
    (count) => `有 ${count} 个键带租约，新名称下仍绑定同一租约。`,
  ),
  overwrite: both(
    (count: number) => (count === 1 ? "Overwrite 1 existing key" : `Overwrite ${count} existing keys`),
    (count) => `覆盖 ${count} 个已存在的键`,
  ),
  overwrittenKept: both(
    "History has the old values until the next compaction.",
    "下一次压缩之前，旧值仍保留在“历史”中。",
  ),
  copyCount: both(
    {
      copy: (count: number) => (count === 1 ? "Copy 1 key" : `Copy ${count} keys`),
      rename: (count: number) => (count === 1 ? "Rename 1 key" : `Rename ${count} keys`),
    },
    { copy: (count) => `复制 ${count} 个键`, rename: (count) => `重命名 ${count} 个键` },
  ),
  copiedCount: both(
    {
      copy: (done: number, total: number) => `Copied ${done} of ${total}.`,
      rename: (done: number, total: number) => `Renamed ${done} of ${total}.`,
    },
    {
      copy: (done, total) => `已复制 ${done} / ${total} 个。`,
      rename: (done, total) => `已重命名 ${done} / ${total} 个。`,
    },
  ),
  copyIncomplete: both(
    "It was interrupted, or one of the keys changed after the preview. Preview again to see what is left.",
    "操作被中断，或某个键在预览之后被修改。请重新预览，查看剩余部分。",
  ),
  copyNeedsSteps: both(
    "Nothing has been written: these keys do not fit into one transaction. They can be written in several, so other clients will see the work half done. No key is lost if it stops, and keys that are created in the meantime stay where they are.",
    "尚未写入任何内容：这些键无法放入一个事务。可以分多个事务写入，其他客户端会看到中间状态。中途停止不会丢失键，期间新建的键将留在原处。",
  ),
  continueInSteps: both("Continue in several transactions", "分多个事务继续"),
  copyRefusals: both(
    {
      empty: "There are no keys with this name.",
      unnamed: "A key cannot have an empty name.",
      overlap: "A new name is also one of the old names. Choose another.",
      tooLarge: "The keys are larger than 256 MB. Choose a smaller folder.",
    },
    {
      empty: "没有此名称的键。",
      unnamed: "键名不能为空。",
      overlap: "某个新名称与旧名称相同，请换一个。",
      tooLarge: "这些键超过 256 MB，请选择较小的目录。",
    },
  ),
};
