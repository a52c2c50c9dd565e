/** Why a file cannot be imported. These texts are loaded on demand, with the readers. */

import { type ImportWords, importWords } from "@etcd-ts/ctl/transfer";
import type { Both } from "./both.js";

const acceptedFormats =
  "支持的格式有 JSON、YAML、.env，以及 etcdctl export、etcdctl get --write-out=json 和 consul kv export 的输出。";

export const problemWords: Both<ImportWords> = {
  en: {
    ...importWords,
    importProblems: {
      ...importWords.importProblems,
      notMapping: `${importWords.importProblems.notMapping} To store a whole file as one value, choose New key and upload it.`,
    },
  },
  zh: {
    importProblems: {
      encoding: "文件既不是 UTF-8，也不是带 BOM 的 UTF-16。如果是 GBK 或 Windows-1252 编码，请另存为 UTF-8。",
      zeroByte: "文件含有 NUL 字符。请删除该字符；如果文件是 UTF-16 或 UTF-32 编码，请另存为 UTF-8。",
      tooLarge: "文件超过 256 MB。请拆分文件，或改用快照恢复。",
      notKeyFile: '文件应为 {"keys": [{"key": "…", "value": "…"}]}，或 etcdctl get --write-out=json 的输出。',
      noKeys: "文件中没有键。",
      keysOnly: '所有键都没有值，像是 --keys-only 的输出。请去掉该参数重新导出；如果值确实为空，请添加 "value": ""。',
      notEntry: '每个条目都必须是包含 "key" 和 "value" 的对象。',
      notMapping: `应为名称与值的集合（对象或映射）。${acceptedFormats}如需把整个文件保存为一个值，请新建键并上传该文件。`,
      badName: "名称必须是非空文本。如果这是 {{ … }} 之类的模板，请加上引号。",
      severalDocuments: "这里开始了第二个 YAML 文档。请把每个文档分别保存为文件再导入。",
      yamlTooLarge: "YAML 文件超过 10 MB。请拆分文件，或转换为 JSON。",
      expandsTooFar: "文件嵌套过深，或别名重复的内容过多。",
      notAssignment: "应为 NAME=value，或以 # 开头的注释。",
      trailingComma: "JSON 的最后一项之后不能有逗号。请删除它。",
      missingComma: "行尾缺少逗号。",
      jsonComment: "JSON 不允许注释。请删除该注释。",
      ttlWithoutLease: '字段 "ttl" 只用于描述导出的 "lease"。如需新建会过期的键，请使用 etcdctl put --ttl。',
    },
    importFieldProblems: {
      missingField: (field) => `条目缺少 ${field}。`,
      unknownField: (field) => `未知字段 ${field}。`,
      repeatedField: (field) => `字段 ${field} 出现了两次。`,
      nullValue: (field) => `字段 ${field} 为 null。空值请写 ""，或删除该条目。`,
      notString: (field) => `字段 ${field} 必须是字符串。`,
      notBase64: (field) => `字段 ${field} 不是有效的 base64。`,
      loneSurrogate: (field) => `字段 ${field} 含有不成对的代理项，无法保存为 UTF-8。`,
      badLease: (field) => `字段 ${field} 不是租约 ID。`,
      badTtl: (field) => `字段 ${field} 必须是 1 到 9,000,000,000 之间的整数秒。`,
      unknownTag: (tag) => `未知标签 ${tag}。请删除它，或给值加上引号。`,
      unknownAlias: (alias) => `前面没有名为 ${alias} 的锚点。如果这是文本，请加上引号。`,
      otherFormat: (extension) =>
        `不支持 ${extension} 格式，这一行在 .env 或 YAML 中的含义可能不同。${acceptedFormats}请转换文件，或指定读取格式。`,
      unclosedQuote: (field) => `${field} 的值缺少结束引号。`,
      afterQuote: (field) =>
        `${field} 的值在结束引号之后还有内容，或缺少结束引号。反斜杠不能转义引号，请改用另一种引号。`,
    },
    importSyntax: (near) => (near === "" ? "JSON 不完整。" : `JSON 无效，位置：${near}`),
    importYamlSyntax: (detail) => `YAML 无效：${detail}。`,
    importDuplicate: (key) => `键 ${key} 已在前面出现，且值或租约不同。`,
  },
};
