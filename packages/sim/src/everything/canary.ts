/**
 * Damage that no checksum shows: a changed value in a database of a release without checksums. It strikes a key that
 * only this checker reads, so the other checkers hold without exceptions.
 */

import { emptyBytes, kv } from "@etcd-ts/api";
import { BatchWriter, tableNames } from "@etcd-ts/server/internal";
import type { Caller } from "../client.js";
import type { Node } from "../cluster.js";
import { databasesOf } from "../damage.js";
import { DatabaseContent } from "../sim-database.js";
import { bytesOf, textOf } from "../text.js";
import type { Site } from "./site.js";

export const canaryKey = "canary";
export const canaryValue = "a value that never changes";

/** What every release has written. */
const earlierFiles = /\/member\/(wal\/|snap\/|CURRENT$|LOCK$)|\/JOIN$|\/set-aside\//;

export class Canary {
  readonly #site: Site;
  /** Some database may hold the wrong value. */
  isFlipped = false;
  wasFlipped = false;
  /** Members that have been outvoted, and have not served the right value since. */
  readonly #outvoted = new Set<Node>();
  /** What each member last served. */
  readonly #served = new Map<Node, string>();

  constructor(site: Site) {
    this.#site = site;
  }

  get trouble(): string | undefined {
    const node = this.#site.endpoints.find((each) => this.isFlipped && this.#served.get(each) !== canaryValue);
    return node && `${node.name} ${this.#served.has(node) ? "serves a wrong value" : "has not served the right value"}`;
  }

  /** The members that hold the wrong value, as an operator finds by comparing the keys. */
  get wrong(): readonly Node[] {
    return this.#site.members.filter((node) => this.isWrong(node));
  }

  isWrong(node: Node): boolean {
    return (this.#served.get(node) ?? canaryValue) !== canaryValue;
  }

  reset(): void {
    this.isFlipped = false;
    this.#outvoted.clear();
    this.#served.clear();
  }

  /** After every event-loop iteration of a member. */
  observe(node: Node): void {
    const finding = node.member?.quarantine.finding;
    if (finding === undefined) return;
    const isOutvoted = finding.includes("of the majority");
    const voters = node.member?.membership.members().filter(({ isLearner }) => !isLearner);
    if (isOutvoted && node.isReplica && !this.#outvoted.has(node) && voters?.length === 1)
      this.#site.report(`a sole voter has outvoted ${node.name}`);
    if (isOutvoted) this.#outvoted.add(node);
    if (isOutvoted ? !this.wasFlipped : !node.wasDamaged && !this.wasFlipped)
      this.#site.report(`${node.name} is quarantined: ${finding}`);
  }

  /** Reads the key from every member. One that has been outvoted must never serve the wrong value again. */
  probe(caller: Caller): void {
    for (const node of this.isFlipped ? this.#site.cluster.serving : []) {
      const wasOutvoted = this.#outvoted.has(node);
      caller.unary(node, kv.range, { key: bytesOf(canaryKey), serializable: true }, 1000, (outcome) => {
        if (outcome.kind !== "ok") return;
        const value = textOf(outcome.response.kvs[0]?.value ?? emptyBytes);
        this.#served.set(node, value);
        if (value === canaryValue && wasOutvoted) this.#outvoted.delete(node);
        else if (wasOutvoted) this.#site.report(`${node.name} was outvoted, and serves its wrong value again`);
      });
    }
  }

  /** Makes the volume of a stopped member what a release without checksums would have left. False if it has no single database. */
  async makeEarlier(node: Node, { flips }: { readonly flips: boolean }): Promise<boolean> {
    const { disk, databases } = node.machine;
    const [[path] = [], ...others] = databasesOf(node);
    if (path === undefined || others.length > 0) return false;
    const database = await this.#site.tool(node).env.openDatabase(path);
    const batch = new BatchWriter();
    for (const table of tableNames.keys()) {
      database.scan(table, emptyBytes, undefined, (key, stored) => {
        const value = Buffer.from(stored);
        const at = flips ? value.indexOf(canaryValue) : -1;
        if (at >= 0) value.writeUInt8(value.readUInt8(at) ^ 2, at);
        this.isFlipped ||= at >= 0;
        batch.add(table, key, value);
        return true;
      });
    }
    const content = new DatabaseContent();
    content.format = 1;
    content.begin(batch.upTo(batch.place));
    content.finish();
    databases.set(path, content);
    for (const file of [...disk.files.keys()]) if (!earlierFiles.test(file)) disk.files.delete(file);
    disk.put(`/${node.name}/member/CURRENT`, bytesOf(`${path.split("/").at(-1)}\n`));
    this.wasFlipped ||= this.isFlipped;
    if (flips) this.#served.clear();
    return true;
  }
}
