/**
 * `@etcd-ts/ctl/transfer`: import and export, as etcdctl and the console share them. Not promised to users.
 * The files of this directory run in browsers too, so they use nothing of Node and nothing else of etcdctl.
 */

export { exceedsLimit, inBatches } from "./batches.js";
export {
  after,
  asFolder,
  type ByteText,
  decodeText,
  encodeText,
  fromBytes,
  prefixEnd,
  showKey,
  toBytes,
} from "./bytes.js";
export {
  type KeyRange,
  type KeyValue,
  prefixRange,
  type RangeQuery,
  type RangeResult,
  ttlSecondsMax,
} from "./cluster.js";
export { mapConcurrently } from "./concurrently.js";
export { exportKeys } from "./export-keys.js";
export { withLineFeeds } from "./file-text.js";
export { type FieldProblem, ImportError, isImportError } from "./import-error.js";
export { fileBytesMax, type ImportFormat, importFormats } from "./import-formats.js";
export { entriesToWrite, type MissingLeasePolicy, type Planned, planImport, writeImport } from "./import-keys.js";
export { type ImportWords, importCaveats, importWords, problemText } from "./import-words.js";
export { jsonErrorOffset } from "./json-document.js";
export { compactJson, jsonTokens } from "./json-tokens.js";
export type { EntryLease } from "./key-file.js";
export { keysIn } from "./keys-in.js";
export { type ImportFile, type ReadImport, readImport } from "./read-import.js";
export type { Caveat, Destination } from "./settings.js";
