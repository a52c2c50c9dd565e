/** One page of a folder's table: its subfolders, and its keys with their sizes and the beginnings of their values. */

import { after, type ByteText } from "../basics/bytes.js";
import { allKeys, intersect, type KeyRange } from "../basics/ranges.js";
import type { KeyValue } from "../gateway/api.js";
import { isKubernetes } from "../values/kubernetes-envelope.js";
import { previewOf } from "../values/preview.js";
import { type Ask, type Child, scanFolder } from "./folder-scan.js";

export type FolderRow = { readonly kind: "folder"; readonly prefix: ByteText } | KeyRow;

export interface KeyRow extends Pick<KeyValue, "key" | "lease" | "modRevision"> {
  readonly kind: "key";
  readonly sizeBytes: number;
  readonly content: "text" | "kubernetes" | "binary";
  /** The beginning of a text, on one line. */
  readonly preview: string;
}

export interface FolderPage {
  readonly rows: readonly FolderRow[];
  /** Where the next page begins; undefined after the last one. */
  readonly next: ByteText | undefined;
}

export interface FolderQuery {
  readonly prefix: ByteText;
  readonly separator: ByteText;
  /** The parts of the folder that the user may read, in order. */
  readonly ranges: readonly KeyRange[];
  readonly revision: number | undefined;
}

const pageRows = 25;
/** etcd gives a value's size only with the value. A page ends early when it has read this much. */
const pageBytesMax = 8 * 1024 * 1024;
const keysPerRequest = 5;

export async function readFolderPage(ask: Ask, query: FolderQuery, from: ByteText): Promise<FolderPage> {
  const children = await listChildren(ask, query, from);
  const rows: FolderRow[] = [];
  let [at, bytes] = [0, 0];
  while (at < Math.min(children.length, pageRows) && bytes < pageBytesMax) {
    const child = children[at] as Child;
    if (child.kind === "folder") {
      rows.push(child);
      at++;
      continue;
    }
    const step = children.slice(at, Math.min(at + keysPerRequest, pageRows));
    const folderAt = step.findIndex(({ kind }) => kind === "folder");
    const keys = (folderAt < 0 ? step : step.slice(0, folderAt)).map(nameOf);
    const span = { start: child.entry.key, end: after(keys.at(-1) ?? "") };
    for (const range of intersect(query.ranges, span)) {
      // The limit matters when other keys have been written between these since they were listed.
      const { kvs } = await ask({ ...range, limit: pageRows, revision: query.revision });
      rows.push(...kvs.filter(({ key }) => keys.includes(key)).map(keyRow));
      bytes += kvs.reduce((sum, { value }) => sum + value.length, 0);
    }
    at += keys.length;
  }
  const rest = children[at];
  return { rows, next: rest && nameOf(rest) };
}

/** More than a page of them, if there are so many. */
async function listChildren(ask: Ask, query: FolderQuery, from: ByteText): Promise<readonly Child[]> {
  const { prefix, separator, revision } = query;
  const children: Child[] = [];
  for (const range of intersect(query.ranges, { ...allKeys, start: from })) {
    if (children.length > pageRows) break;
    // One more, because the first may be a folder that the previous range has shown already.
    const wanted = pageRows + 2 - children.length;
    const scanned = await scanFolder(ask, { prefix, separator, range }, { from: range.start, wanted, revision });
    const last = children.at(-1);
    children.push(...scanned.children.filter((child) => last === undefined || nameOf(child) !== nameOf(last)));
  }
  return children;
}

function nameOf(child: Child): ByteText {
  return child.kind === "folder" ? child.prefix : child.entry.key;
}

function keyRow({ key, value, lease, modRevision }: KeyValue): KeyRow {
  const preview = previewOf(value);
  const content = preview !== undefined ? "text" : isKubernetes(value) ? "kubernetes" : "binary";
  return { kind: "key", key, lease, modRevision, sizeBytes: value.length, content, preview: preview ?? "" };
}
