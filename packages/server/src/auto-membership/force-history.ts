/**
 * `DATA_DIR/JOIN.history`. A forced start keeps the cluster id, so it draws a random force id to tell its cluster from the
 * original. Members that join later take that id over. A missing or unreadable file means that there was no forced start.
 */

import { assert } from "@etcd-ts/api";
import type { Disk } from "../env.js";
import { replaceFile } from "../storage/backend/directory.js";
import { readOptionalFile } from "../storage/optional-file.js";
import { textOf } from "./exchange.js";
import { forceIdOf, parseFields } from "./messages.js";

const fileName = "JOIN.history";
/** Beyond this number the oldest are dropped. */
const overruledIdsMax = 16;

export interface ForceIds {
  /** The id of the last forced start of this member's cluster. It is empty if there has been none. */
  readonly forceId: string;
  /** The force ids and recovery ids of clusters beside which this member has gone on in a working quorum. It never follows those. */
  readonly overruledIds: readonly string[];
}

/** All methods reject with `DiskError`. */
export class ForceHistory {
  readonly #disk: Disk;
  readonly #dataDir: string;
  #ids: ForceIds = { forceId: "", overruledIds: [] };

  constructor(disk: Disk, dataDir: string) {
    this.#disk = disk;
    this.#dataDir = dataDir;
  }

  get ids(): ForceIds {
    return this.#ids;
  }

  async load(): Promise<void> {
    const bytes = await readOptionalFile(this.#disk, `${this.#dataDir}/${fileName}`);
    if (bytes === undefined) return;
    const { forceId, overruledIds } = parseFields(textOf(bytes));
    this.#ids = {
      forceId: forceIdOf(forceId) ?? "",
      overruledIds: Array.isArray(overruledIds) ? overruledIds.flatMap((id) => forceIdOf(id) ?? []) : [],
    };
  }

  /** Records the force id of the cluster that the member founds, joins or forces. */
  async begin(forceId: string): Promise<void> {
    if (forceId === this.#ids.forceId && this.#ids.overruledIds.length === 0) return;
    await this.#write({ forceId, overruledIds: [] });
  }

  overrule(forceId: string): Promise<void> {
    assert(forceId !== this.#ids.forceId, "a member does not overrule its own cluster");
    return this.#write({ ...this.#ids, overruledIds: [...this.#ids.overruledIds, forceId].slice(-overruledIdsMax) });
  }

  #write(ids: ForceIds): Promise<void> {
    this.#ids = ids;
    return replaceFile(this.#disk, this.#dataDir, fileName, `${JSON.stringify(ids)}\n`);
  }
}
