/** The tree as far as it was opened, and its rows from top to bottom. What is not looked at is never asked for. */

import type { ByteText } from "../basics/bytes.js";
import { prefixEnd, showKey } from "../basics/bytes.js";
import { Cell } from "../basics/cell.js";
import type { KeyRange } from "../basics/ranges.js";
import type { KeyValue } from "../gateway/api.js";
import { isTemporary } from "../gateway/failure-cause.js";
import { type Ask, type Child, type FolderPlace, folderOf, scanFolder } from "./folder-scan.js";

export interface Folder {
  readonly kind: "folder";
  readonly place: FolderPlace;
  readonly parent: Folder | undefined;
  isOpen: boolean;
  /** As far as they are known. */
  children: readonly Node[];
  /** Where there may be more; undefined when all are known. */
  next: ByteText | undefined;
  /** Keys in it and below; undefined until it was opened. */
  count: number | undefined;
  /** Of the cluster, when its first children were read; undefined until then. */
  revision: number | undefined;
  /** The question that is on its way. */
  loading: Promise<void> | undefined;
  error: unknown;
}

export interface Leaf {
  readonly kind: "key";
  readonly entry: KeyValue;
  readonly parent: Folder;
}

export type Node = Folder | Leaf;

export type Row =
  | {
      readonly kind: "folder";
      readonly id: string;
      readonly depth: number;
      readonly label: string;
      readonly folder: Folder;
    }
  | { readonly kind: "key"; readonly id: string; readonly depth: number; readonly label: string; readonly leaf: Leaf }
  /** Stands for the children that were not asked for yet, or for what went wrong when they were. */
  | { readonly kind: "rest"; readonly id: string; readonly depth: number; readonly folder: Folder };

export interface TreeOptions {
  /** Where the names of all rows begin. */
  readonly prefix: ByteText;
  /** What may be asked for: everything, or what begins with a text, or what the user may read. In order. */
  readonly ranges: readonly KeyRange[];
  readonly separator: ByteText;
  /** Undefined = now. */
  readonly revision: number | undefined;
}

interface Scan {
  readonly from: ByteText;
  readonly wanted: number;
}

/** Children asked for at a time: more than a screen holds. */
const step = 80;

export class KeyTree {
  /** Counts the changes of what is shown. */
  readonly changes: Cell<number> = new Cell(0);
  readonly options: TreeOptions;
  readonly roots: readonly Folder[];
  /** No member could serve a part of it; `refresh` tries again. */
  isIncomplete = false;
  readonly #ask: Ask;

  constructor(ask: Ask, options: TreeOptions) {
    this.#ask = ask;
    this.options = options;
    const { prefix, separator } = options;
    this.roots = options.ranges.map((range) => newFolder({ prefix, separator, range }, undefined));
  }

  /** The oldest revision at which an open folder was read; infinite before the first response. */
  get revision(): number {
    const oldest = (nodes: readonly Node[]): number =>
      nodes.reduce(
        (least, node) =>
          node.kind === "folder" && node.isOpen
            ? Math.min(least, node.revision ?? least, oldest(node.children))
            : least,
        Number.POSITIVE_INFINITY,
      );
    return oldest(this.roots);
  }

  /** Asks for the first rows. */
  async start(): Promise<void> {
    await Promise.all(this.roots.map((root) => this.open(root)));
  }

  async open(folder: Folder): Promise<void> {
    folder.isOpen = true;
    this.#changed();
    if (folder.children.length === 0) await this.loadMore(folder);
    const [only] = folder.children;
    // A folder with nothing but a folder in it would be a click for nothing.
    if (folder.children.length === 1 && folder.next === undefined && only?.kind === "folder") await this.open(only);
  }

  close(folder: Folder): void {
    folder.isOpen = false;
    this.#changed();
  }

  loadMore(folder: Folder): Promise<void> {
    const from = folder.next;
    if (folder.loading !== undefined) return folder.loading;
    if (from === undefined) return Promise.resolve();
    const before = folder.children;
    return this.#load(folder, { from, wanted: step }, (found) => {
      folder.children = [...before, ...found];
    });
  }

  /** Asks again for what is open, and keeps it open. */
  async refresh(): Promise<void> {
    this.isIncomplete = false;
    for (const root of this.roots) await this.#refreshFolder(root);
  }

  async #refreshFolder(folder: Folder): Promise<void> {
    // A closed folder is not read again, so its count is no longer known.
    if (!folder.isOpen) folder.count = undefined;
    if (!folder.isOpen || folder.loading !== undefined) return;
    const known = new Map<string, Folder>();
    for (const child of folder.children) if (child.kind === "folder") known.set(child.place.prefix, child);
    const keep = (found: Node): Node => (found.kind === "folder" ? (known.get(found.place.prefix) ?? found) : found);
    const wanted = Math.max(step, folder.children.length);
    let children: readonly Node[] = [];
    await this.#load(folder, { from: folder.place.range.start, wanted }, (found) => {
      children = found.map(keep);
    });
    if (folder.error !== undefined) return;
    folder.children = children;
    this.#changed();
    for (const child of children) if (child.kind === "folder") await this.#refreshFolder(child);
  }

  /** Calls `take` with all that was found so far, each time it is more. */
  #load(folder: Folder, from: Scan, take: (found: readonly Node[]) => void): Promise<void> {
    folder.loading = this.#scan(folder, from, take).finally(() => {
      folder.loading = undefined;
      this.#changed();
    });
    return folder.loading;
  }

  async #scan(folder: Folder, { from, wanted }: Scan, take: (found: readonly Node[]) => void): Promise<void> {
    folder.error = undefined;
    const nodes: Node[] = [];
    // Each child becomes one node, however often there is news: somebody may have opened it meanwhile.
    const takeAll = (children: readonly Child[]): void => {
      for (const child of children.slice(nodes.length)) nodes.push(this.#nodeOf(child, folder));
      take([...nodes]);
    };
    try {
      const { revision } = this.options;
      const scanned = await scanFolder(this.#ask, folder.place, { from, wanted, revision }, (found) => {
        takeAll(found);
        this.#changed();
      });
      takeAll(scanned.children);
      folder.next = scanned.next;
      if (from === folder.place.range.start) [folder.count, folder.revision] = [scanned.count, scanned.revision];
    } catch (error) {
      folder.error = error;
      if (isTemporary(error)) this.isIncomplete = true;
    }
  }

  #nodeOf(child: Child, parent: Folder): Node {
    if (child.kind === "key") return { ...child, parent };
    const { separator, range } = parent.place;
    const { prefix } = child;
    return newFolder({ prefix, separator, range: within(prefix, range) }, parent);
  }

  /** Opens the folders on the way to a key, as far as their rows are known. */
  async reveal(key: ByteText): Promise<void> {
    let nodes: readonly Node[] = this.roots.flatMap((root) => root.children);
    for (;;) {
      const next = nodes.find((node) => node.kind === "folder" && key.startsWith(node.place.prefix));
      if (next?.kind !== "folder") return;
      if (!next.isOpen) await this.open(next);
      nodes = next.children;
    }
  }

  rows(): readonly Row[] {
    const rows: Row[] = [];
    for (const root of this.roots) this.#addRows(rows, root, 0);
    return rows;
  }

  #addRows(rows: Row[], folder: Folder, depth: number): void {
    const { prefix } = folder.place;
    for (const child of folder.children) {
      if (child.kind === "key") {
        const { key } = child.entry;
        // A key with the name of its folder would have an empty label.
        const label = showKey(key.slice(key === prefix ? (folder.parent?.place.prefix.length ?? 0) : prefix.length));
        rows.push({ kind: "key", id: `k${key}`, depth, label, leaf: child });
        continue;
      }
      const label = showKey(child.place.prefix.slice(prefix.length));
      rows.push({ kind: "folder", id: `f${child.place.prefix}`, depth, label, folder: child });
      if (child.isOpen) this.#addRows(rows, child, depth + 1);
    }
    if (folder.next !== undefined || folder.error !== undefined) {
      rows.push({ kind: "rest", id: `r${folder.place.range.start}`, depth, folder });
    }
  }

  #changed(): void {
    this.changes.value++;
  }
}

function newFolder(place: FolderPlace, parent: Folder | undefined): Folder {
  const { start } = place.range;
  return {
    kind: "folder",
    place,
    parent,
    isOpen: false,
    children: [],
    next: start,
    count: undefined,
    revision: undefined,
    loading: undefined,
    error: undefined,
  };
}

/** What begins with `prefix` and lies in `range`. */
function within(prefix: ByteText, range: KeyRange): KeyRange {
  const whole = { start: prefix, end: prefixEnd(prefix) };
  const start = range.start > whole.start ? range.start : whole.start;
  const end = range.end !== "\0" && (whole.end === "\0" || range.end < whole.end) ? range.end : whole.end;
  return { start, end };
}

/** The folder that holds a key, for who is at the key and wants to see its neighbours. */
export function parentPrefix(key: ByteText, separator: ByteText): ByteText {
  let prefix = "";
  for (;;) {
    const next = folderOf(key, { prefix, separator });
    if (next === undefined || next === key) return prefix;
    prefix = next;
  }
}
