/**
 * Every file and directory of a stopped member, times every fault. A cell is right when the member then serves exactly
 * the cluster's data, or refuses to start with a message that names the place and the way out, and has changed nothing.
 */

import { createHash } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { EmbeddedEtcd } from "@etcd-ts/server";
import { contentsOf, type Layout, newLayout, startMember, stopAll } from "./cluster.js";
import { type History, makeHistory, type Origin } from "./histories.js";

/** `same ids`: from a cluster with the same configuration and other data, as one that was restored twice. */
export const faults = ["missing", "empty", "truncated", "older", "other member", "other cluster", "same ids"] as const;
export type Fault = (typeof faults)[number];

export interface Cell {
  /** Below the data directory. */
  readonly path: string;
  readonly fault: Fault;
}

export type Outcome =
  | { readonly kind: "serves" }
  | { readonly kind: "refuses"; readonly message: string }
  | { readonly kind: "wrong"; readonly reason: string };

/** The cells of one origin and cluster size. The faults are applied to member m0. */
export class FaultTable {
  readonly layout: Layout;
  readonly history: History;
  readonly #origin: Origin;
  readonly #root: string;
  readonly #others = new Map<Fault, History>();

  private constructor(layout: Layout, origin: Origin, root: string, history: History) {
    this.layout = layout;
    this.history = history;
    this.#origin = origin;
    this.#root = root;
  }

  static async create(origin: Origin, size: number): Promise<FaultTable> {
    const layout = await newLayout(size);
    const root = mkdtempSync(join(tmpdir(), "etcd-ts-data-files-"));
    return new FaultTable(layout, origin, root, await makeHistory(layout, origin, `${root}/own`, "own"));
  }

  remove(): void {
    rmSync(this.#root, { recursive: true, force: true });
  }

  /** Without `member` as a whole: a member that is alone cannot tell a new or an older directory from its own. */
  cells(): readonly Cell[] {
    const directory = `${this.history.latest}/m0`;
    const applies = ({ path, fault }: Cell): boolean => {
      if (fault === "truncated") return statSync(join(directory, path)).isFile();
      if (fault === "other member") return this.layout.peerUrls.length > 1;
      // Go etcd's files do not say which of two such clusters they are from.
      return fault !== "same ids" || this.#origin !== "go";
    };
    const paths = pathsIn(directory).filter((path) => path !== "member");
    return paths.flatMap((path) => faults.map((fault) => ({ path, fault }))).filter(applies);
  }

  /** A new copy of all members' directories, with the fault if one is given. Returns their root. */
  async prepare(cell?: Cell): Promise<string> {
    const root = `${this.#root}/cell`;
    rmSync(root, { recursive: true, force: true });
    cpSync(this.history.latest, root, { recursive: true });
    if (cell === undefined) return root;
    const target = join(root, "m0", cell.path);
    if (cell.fault === "truncated") truncateSync(target, usedBytes(target) >> 1);
    else if (cell.fault === "empty" && statSync(target).isFile()) truncateSync(target, 0);
    else {
      rmSync(target, { recursive: true });
      if (cell.fault === "empty") mkdirSync(target);
      else if (cell.fault !== "missing") copyCounterpart(await this.#source(cell.fault), cell.path, target);
    }
    return root;
  }

  async run(cell: Cell): Promise<Outcome> {
    return this.judge(await this.prepare(cell));
  }

  /** Starts m0, and the others once it has accepted its files. */
  async judge(root: string): Promise<Outcome> {
    const before = fingerprints(`${root}/m0`);
    let others: readonly Promise<EmbeddedEtcd>[] = [];
    const onOpened = (): void => {
      others = this.layout.peerUrls.slice(1).map((_, i) => startMember(this.layout, root, i + 1));
    };
    const started = await startMember(this.layout, root, 0, { onOpened }).catch((error: Error) => error);
    const running = await Promise.all(others);
    try {
      if (started instanceof Error) return judgeRefusal(started.message, `${root}/m0`, before);
      const contents = await contentsOf(started);
      const { alarms } = await started.client.client.maintenance.alarmList();
      if (contents === this.history.contents && alarms.length === 0) return { kind: "serves" };
      return {
        kind: "wrong",
        reason: `${alarms.length} alarms; serves ${contents}; expected ${this.history.contents}`,
      };
    } finally {
      await stopAll(started instanceof Error ? running : [started, ...running]);
    }
  }

  /** The data directory that the wrong file is taken from. */
  async #source(fault: Fault): Promise<string> {
    if (fault === "older") return `${this.history.older}/m0`;
    if (fault === "other member") return `${this.history.latest}/m1`;
    const layout = fault === "same ids" ? this.layout : { ...this.layout, token: "other" };
    const history =
      this.#others.get(fault) ?? (await makeHistory(layout, this.#origin, `${this.#root}/${fault}`, "other"));
    this.#others.set(fault, history);
    return `${history.latest}/m0`;
  }
}

function judgeRefusal(message: string, directory: string, before: ReadonlyMap<string, string>): Outcome {
  if (!message.includes(`${directory}/member`) || !message.includes("To recover: ")) {
    return { kind: "wrong", reason: `unclear refusal: ${message}` };
  }
  const after = fingerprints(directory);
  const changed = [...before].filter(([path, hash]) => after.get(path) !== hash).map(([path]) => path);
  if (changed.length > 0) return { kind: "wrong", reason: `the refusal changed ${changed.join(", ")}: ${message}` };
  return { kind: "refuses", message: message.replaceAll(`${directory}/`, "") };
}

function pathsIn(directory: string): readonly string[] {
  return readdirSync(directory, { recursive: true, encoding: "utf8" }).sort();
}

/** LMDB's lock file holds no data, and is rewritten by every open. */
function fingerprints(directory: string): ReadonlyMap<string, string> {
  const hashOf = (path: string): string =>
    statSync(path).isFile() ? createHash("sha1").update(readFileSync(path)).digest("hex") : "directory";
  const paths = pathsIn(directory).filter((path) => !path.endsWith("lock.mdb"));
  return new Map(paths.map((path) => [path, hashOf(join(directory, path))]));
}

/** Without the zeros that a segment of the log is extended with. */
export function usedBytes(path: string): number {
  return readFileSync(path).findLastIndex((byte) => byte !== 0) + 1;
}

/** The file that has the same place in `source`, whose numbers may differ. Where there is none, the target stays missing. */
function copyCounterpart(source: string, path: string, target: string): void {
  const place = (name: string): string => name.replace(/lmdb-\d+/, "lmdb").replace(/[0-9a-f-]{33}\.snap$/, "snap");
  const found = pathsIn(source).find((name) => place(name) === place(path));
  if (found !== undefined && existsSync(dirname(target))) cpSync(join(source, found), target, { recursive: true });
}
