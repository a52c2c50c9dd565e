/**
 * Whether the directories can have every acknowledged write. Such a write is in the logs of a majority of the voters, so
 * any other majority has it too. A directory shows no sign of the writes that never reached its member.
 */

import { emptyBytes, latin1FromBytes } from "@etcd-ts/api";
import { decodeMetadata } from "@etcd-ts/api/etcdserverpb";
import { decodeConfChange } from "@etcd-ts/api/raftpb";
import { ConfChangeType, type Entry, EntryType } from "@etcd-ts/raft";
import { tableNames } from "../database.js";
import type { Directory } from "./agreement.js";
import type { Report } from "./findings.js";
import { rowsIn, type StoredRows } from "./stored-rows.js";

/** `rows` are those of the newest database, and `entries` follow it. */
export function warnWithoutMajority(
  directories: readonly Directory[],
  { rows, entries }: { readonly rows: StoredRows; readonly entries: readonly Entry[] },
  report: Report,
): void {
  const voters = votersAfter(rows, entries);
  const owners = directories.flatMap(({ runs, database }) => {
    const metadata = database?.tables.owner ?? runs.find((run) => run.metadata !== undefined)?.metadata;
    return metadata === undefined ? [] : [decodeMetadata(metadata).nodeId.toString(16)];
  });
  const count = voters.filter((id) => owners.includes(id)).length;
  if (2 * count > voters.length) return;
  const finding =
    voters.length === 0
      ? "the member list is lost, so it is not known whether the directories are those of a majority of the voters"
      : `the directories are those of ${count} of ${voters.length} voters, which is no majority`;
  report("warning", `${finding}; the latest writes may be missing, so add the data directory of any other voter`);
}

/** Returns hexadecimal ids. The rows may be damaged, so they are not parsed. */
function votersAfter(rows: StoredRows, entries: readonly Entry[]): readonly string[] {
  const voters = new Set<string>();
  for (const { key, value } of rowsIn(rows, tableNames.indexOf("members"))) {
    if (!latin1FromBytes(value).includes('"isLearner":true')) voters.add(latin1FromBytes(key));
  }
  for (const { data = emptyBytes } of entries.filter(({ type }) => type === EntryType.confChange)) {
    const { type, nodeId } = decodeConfChange(data);
    if (type === ConfChangeType.addNode) voters.add(nodeId.toString(16));
    if (type === ConfChangeType.removeNode) voters.delete(nodeId.toString(16));
  }
  return [...voters];
}
