/**
 * Reads the console's export format, or the output of `etcdctl get --write-out=json` or `consul kv export`. Every value is
 * either read exactly or refused with its cause and line; nothing is guessed.
 */

import { type ReadonlyStringMap, StringMap } from "@etcd-ts/api";
import { type ByteText, encodeText, showKey } from "./bytes.js";
import { ttlSecondsMax } from "./cluster.js";
import { ImportError } from "./import-error.js";
import type { JsonDocument, Node } from "./json-document.js";
import { compactJson } from "./json-tokens.js";
import type { Entry, EntryLease } from "./key-file.js";
import type { Caveat } from "./settings.js";

export interface KeyFile {
  readonly entries: readonly Entry[];
  /** Values that are not strings in the file, and are stored as JSON text. */
  readonly jsonValueCount: number;
  /** etcdctl stopped at its `--limit`, so the file lacks some keys of the range. */
  readonly isPartial: boolean;
  readonly caveats?: ReadonlyMap<Caveat, readonly string[]>;
}

/** Throws `ImportError`. */
export function readKeyFile(document: JsonDocument): KeyFile {
  if (document.root.type !== "object") throw document.error({ kind: "notKeyFile" }, document.root);
  const fields = document.fields(document.root);
  const isEtcdctl = fields.has("header") && !fields.has("keys");
  const list = fields.get(isEtcdctl ? "kvs" : "keys");
  if (isEtcdctl && list === undefined) throw new ImportError({ kind: "noKeys" });
  if (list?.type !== "array" || (!isEtcdctl && fields.has("kvs"))) {
    throw document.error({ kind: "notKeyFile" }, list ?? document.root);
  }
  const nodes = list.children ?? [];
  if (nodes.length === 0) throw new ImportError({ kind: "noKeys" });
  const read = nodes.map((node) => (isEtcdctl ? readEtcdctlEntry(document, node) : readExportedEntry(document, node)));
  // etcdctl omits empty values, so a file without any value cannot be told from one written with --keys-only.
  if (read.every(({ form }) => form === "omitted")) throw document.error({ kind: "keysOnly" }, nodes[0] ?? list);
  return {
    entries: withoutRepeats(document, read),
    jsonValueCount: read.filter(({ form }) => form === "json").length,
    isPartial: fields.get("more")?.value === true,
  };
}

/** Only the field `flags` tells it from a list of keys whose values are not in base64. */
export function isConsulExport(document: JsonDocument): boolean {
  const { type, children: [first] = [] } = document.root;
  return type === "array" && (first === undefined || (first.type === "object" && document.fields(first).has("flags")));
}

/** Source: consul command/kv/impexp/kvimpexp.go. */
const consulFields = ["key", "flags", "value", "namespace", "partition"];

/** Throws `ImportError`. */
export function readConsulExport(document: JsonDocument): KeyFile {
  const flagged: string[] = [];
  const read = (document.root.children ?? []).map((node): ReadEntry => {
    const fields = document.fields(node, consulFields);
    const required = (field: string): Node => {
      const found = fields.get(field);
      if (found === undefined) throw document.error({ kind: "missingField", field }, node);
      return found;
    };
    const key = document.text(required("key"), "key");
    if (key === "") throw document.error({ kind: "missingField", field: "key" }, node);
    if (Number(required("flags").value) !== 0) flagged.push(showKey(key.slice(0, 200)));
    // Consul's HTTP API gives an empty value as null.
    const value = required("value").type === "null" ? "" : document.base64(required("value"), "value");
    return { node, entry: { key, value }, form: "string" };
  });
  if (read.length === 0) throw new ImportError({ kind: "noKeys" });
  const caveats = new Map<Caveat, readonly string[]>(flagged.length > 0 ? [["consulFlags", flagged]] : []);
  return { entries: withoutRepeats(document, read), jsonValueCount: 0, isPartial: false, caveats };
}

interface ReadEntry {
  readonly node: Node;
  readonly entry: Entry;
  /** How the file gives the value. */
  readonly form: "string" | "json" | "omitted";
}

const exportedFields = ["key", "keyBase64", "value", "valueBase64", "lease", "ttl"];

function readExportedEntry(document: JsonDocument, node: Node): ReadEntry {
  const fields = document.fields(node, exportedFields);
  const bytesOf = (field: string, read: (plain: Node) => ByteText): ByteText => {
    const [plain, encoded] = [fields.get(field), fields.get(`${field}Base64`)];
    if (plain !== undefined && encoded !== undefined) throw document.error({ kind: "repeatedField", field }, encoded);
    if (encoded !== undefined) return document.base64(encoded, `${field}Base64`);
    if (plain === undefined) throw document.error({ kind: "missingField", field }, node);
    return read(plain);
  };
  const key = bytesOf("key", (plain) => document.text(plain, "key"));
  if (key === "") throw document.error({ kind: "missingField", field: "key" }, node);
  const value = bytesOf("value", (plain) => {
    if (plain.type === "null") throw document.error({ kind: "nullValue", field: "value" }, plain);
    return plain.type === "string" ? document.text(plain, "value") : encodeText(compactJson(document.source(plain)));
  });
  const form = (fields.get("value")?.type ?? "string") === "string" ? "string" : "json";
  return { node, entry: { key, value, lease: exportedLease(document, fields) }, form };
}

function exportedLease(document: JsonDocument, fields: ReadonlyStringMap<Node>): EntryLease | undefined {
  const [lease, ttl] = [fields.get("lease"), fields.get("ttl")];
  if (lease === undefined) {
    if (ttl !== undefined) throw document.error({ kind: "ttlWithoutLease" }, ttl);
    return undefined;
  }
  const hex = document.text(lease, "lease");
  if (!/^(?!0+$)[0-9a-f]{1,16}$/i.test(hex)) throw document.error({ kind: "badLease", field: "lease" }, lease);
  const id = BigInt.asIntN(64, BigInt(`0x${hex}`)).toString();
  if (ttl === undefined) return { id, ttlSeconds: undefined };
  const ttlSeconds = Number(document.source(ttl));
  if (!Number.isInteger(ttlSeconds) || ttlSeconds < 1 || ttlSeconds > ttlSecondsMax) {
    throw document.error({ kind: "badTtl", field: "ttl" }, ttl);
  }
  return { id, ttlSeconds };
}

const etcdctlFields = ["key", "value", "lease", "create_revision", "mod_revision", "version"];

function readEtcdctlEntry(document: JsonDocument, node: Node): ReadEntry {
  const fields = document.fields(node, etcdctlFields);
  const [keyNode, valueNode, leaseNode] = [fields.get("key"), fields.get("value"), fields.get("lease")];
  const key = keyNode === undefined ? "" : document.base64(keyNode, "key");
  if (key === "") throw document.error({ kind: "missingField", field: "key" }, node);
  const value = valueNode === undefined ? "" : document.base64(valueNode, "value");
  const lease = leaseNode === undefined ? undefined : etcdctlLease(document, leaseNode);
  return { node, entry: { key, value, lease }, form: valueNode === undefined ? "omitted" : "string" };
}

/** A 64-bit number, which the JSON gateway writes in quotes. */
function etcdctlLease(document: JsonDocument, node: Node): EntryLease | undefined {
  const id = document.source(node).replaceAll('"', "");
  if (!/^-?\d{1,19}$/.test(id) || BigInt.asIntN(64, BigInt(id)).toString() !== id) {
    throw document.error({ kind: "badLease", field: "lease" }, node);
  }
  return id === "0" ? undefined : { id, ttlSeconds: undefined };
}

/** A key may be repeated only with the same value and lease. */
function withoutRepeats(document: JsonDocument, read: readonly ReadEntry[]): readonly Entry[] {
  const entries = new StringMap<Entry>();
  for (const { node, entry } of read) {
    const earlier = entries.get(entry.key);
    if (earlier !== undefined && (earlier.value !== entry.value || earlier.lease?.id !== entry.lease?.id)) {
      throw document.error({ kind: "duplicateKey", key: showKey(entry.key.slice(0, 200)) }, node);
    }
    entries.set(entry.key, entry);
  }
  return [...entries.values()];
}
