/**
 * What is known about the data in a database, in the file `STATE` beside it. The file is in the database's directory, so
 * the rename of CURRENT replaces the data and what is known about them together. Earlier releases ignore it, and a
 * database without one is unconfirmed. quarantine/data-state.ts says what follows from each state.
 */

import { latin1FromBytes } from "@etcd-ts/api";
import type { Disk } from "../env.js";
import { replaceFile } from "./backend/directory.js";

export type DataState = "unconfirmed" | "confirmed" | "damaged";

export interface DamageFinding {
  /** `checksum`: rows cannot be read, and the others are intact. `outvoted`: any row may be wrong. */
  readonly kind: "checksum" | "outvoted";
  /** Contains no key and no value. */
  readonly text: string;
}

export interface DataRecord {
  readonly state: DataState;
  /** Set exactly when the state is `damaged`. */
  readonly finding?: DamageFinding | undefined;
  /** The members (hexadecimal ids) from which or to which these data were copied while unconfirmed, or `restoredSource`. */
  readonly sharesVoteWith: readonly string[];
  /** Another member has other data, and no version has a majority. */
  readonly isDisputed: boolean;
  /** The databases that snapshots of the leader have replaced, and that are set aside instead of removed. */
  readonly kept: readonly KeptDatabase[];
  /** The database of data format 1, such as `lmdb-1`, that stays beside the live one until the data are confirmed. */
  readonly convertedFrom?: string | undefined;
}

export interface KeptDatabase {
  /** Such as `lmdb-3`. */
  readonly name: string;
  /** Its data were disputed. Only the operator removes it. */
  readonly differs: boolean;
}

export const unconfirmedRecord: DataRecord = { state: "unconfirmed", sharesVoteWith: [], isDisputed: false, kept: [] };

/** Stands for the snapshot or backup from which the founders of a cluster were restored. */
export const restoredSource = "0";

/** Of `sharesVoteWith`, the latest so many ids are remembered. No cluster has as many members. */
export const sharersMax = 64;

const fileName = "STATE";

/** `directory`: that of a database. Undefined when there is no record, and "unreadable" when the file holds none. */
export async function readDataRecord(disk: Disk, directory: string): Promise<DataRecord | "unreadable" | undefined> {
  const bytes = await disk.readFile(`${directory}/${fileName}`);
  if (bytes === undefined) return undefined;
  try {
    return checked(JSON.parse(latin1FromBytes(bytes)) as DataRecord) ?? "unreadable";
  } catch {
    return "unreadable";
  }
}

/** As `readDataRecord`, for callers to whom a missing or unreadable record means that nothing is known. */
export async function knownDataRecord(disk: Disk, directory: string): Promise<DataRecord> {
  const record = await readDataRecord(disk, directory);
  return typeof record === "object" ? record : unconfirmedRecord;
}

/** Durable when it resolves. */
export function writeDataRecord(disk: Disk, directory: string, record: DataRecord): Promise<void> {
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return replaceFile(disk, directory, fileName, `${JSON.stringify(record).replace(/[^ -~]/g, escaped)}\n`);
}

/** For offline tools: what the member has found to be wrong with the database in `directory`. It only reads. */
export async function recordedDamage(disk: Disk, directory: string): Promise<DamageFinding | undefined> {
  return (await knownDataRecord(disk, directory)).finding;
}

/**
 * For offline tools, under the directory's lock: the operator accepts the data as they are. They become unconfirmed, so
 * the next start compares them with the peers'. To be called before rows get new checksums, too.
 */
export async function acceptRecordedDamage(disk: Disk, directory: string): Promise<void> {
  const record = await knownDataRecord(disk, directory);
  await writeDataRecord(disk, directory, { ...record, state: "unconfirmed", finding: undefined });
}

/** Why the data in `directory` are not used as a source. */
export function describeRecordedDamage(directory: string, { text }: DamageFinding): string {
  return (
    `the member has recorded that the database in ${directory} is damaged: ${text}; use another member's data, or keep ` +
    'these as they are ("etcdutl verify --accept-damage"); see docs/incidents/damaged-data.md'
  );
}

/** May throw for a value of another shape. */
function checked(record: DataRecord): DataRecord | undefined {
  const { state, finding, sharesVoteWith, isDisputed, kept, convertedFrom } = record;
  const hasFinding = ["checksum", "outvoted"].includes(finding?.kind ?? "") && typeof finding?.text === "string";
  const isValid =
    (state === "damaged" ? hasFinding : ["unconfirmed", "confirmed"].includes(state) && finding === undefined) &&
    sharesVoteWith.every((id) => /^[0-9a-f]{1,16}$/.test(id)) &&
    typeof isDisputed === "boolean" &&
    kept.every(({ name, differs }) => /^lmdb-\d+$/.test(name) && typeof differs === "boolean") &&
    (convertedFrom === undefined || /^lmdb-\d+$/.test(convertedFrom));
  return isValid ? { state, finding, sharesVoteWith, isDisputed, kept, convertedFrom } : undefined;
}
