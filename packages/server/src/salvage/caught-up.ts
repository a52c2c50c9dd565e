/**
 * A member's database may lack rows that its log has, and that another member has lost. This applies the log up to the
 * other member's index, so that it can offer those rows too. As always, they count only if they match a checksum.
 */

import { emptyBytes } from "@etcd-ts/api";
import type { Entry } from "@etcd-ts/raft";
import { bucketNames } from "@etcd-ts/store";
import { readMain } from "@etcd-ts/store/rows";
import { tableNames } from "../database.js";
import { keyTable } from "../storage/checksums/verify-tables.js";
import type { NamedRows } from "./mended-rows.js";
import { finishCompactions, rebuild, survey } from "./rebuild.js";
import { replay } from "./replay.js";
import type { SalvageEnv, Source } from "./source.js";
import { type Gap, rowsBetween, type StoredRow } from "./stored-rows.js";

interface Behind {
  readonly source: Source;
  readonly others: readonly NamedRows[];
  /** Whether the compactions among the entries are carried out. */
  readonly isCompacted: boolean;
}

export async function caughtUp(
  env: SalvageEnv,
  { source, others, isCompacted }: Behind,
  entries: readonly Entry[],
  directory: string,
): Promise<NamedRows> {
  const ignore = (): void => {};
  const surveyed = await survey(env, source, others, ignore);
  const rebuilt = await rebuild(env, surveyed, directory);
  const { backend, mvcc } = rebuilt;
  const tables = tableNames.map((): StoredRow[] => []);
  const add = (table: number, key: Uint8Array, value: Uint8Array): void =>
    void tables[table]?.push({
      kind: "row",
      key: key.slice(),
      value: value.slice(),
      checksum: undefined,
      isDamaged: false,
    });
  try {
    const revision = mvcc.currentRevision();
    await replay(rebuilt, entries, { hasLostState: false, isGeneral: false, keys: [], versions: new Set() }, ignore);
    // The digest of a gap leaves out the rows that were compacted.
    if (isCompacted) await finishCompactions(rebuilt);
    for (const bucket of bucketNames) {
      const table = tableNames.indexOf(bucket);
      backend.scan(bucket, bucket === "key" ? new Uint8Array(17) : emptyBytes, undefined, (key, value) => {
        if (bucket !== "key" || readMain(key) > revision) add(table, key, value);
        return true;
      });
    }
  } finally {
    await backend.close();
  }
  function* pieces(table: number, lo?: Uint8Array, hi?: Uint8Array): Generator<StoredRow | Gap> {
    if (table === keyTable) yield* source.rows.pieces(table, lo, hi);
    yield* rowsBetween(tables[table] ?? [], lo, hi);
  }
  return {
    name: `${source.name} and its log`,
    rows: { pieces },
    isUnreliable: source.isOutvoted || surveyed.rows.hasLosses,
  };
}
