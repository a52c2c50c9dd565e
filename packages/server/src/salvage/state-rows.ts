/**
 * The rows of all tables but `key`, as far as they are intact, and what follows from the lost ones. Members are left out,
 * because a restore replaces them.
 */

import { bytesFromLatin1, compareBytes, latin1FromBytes } from "@etcd-ts/api";
import { decodeRole, decodeUser } from "@etcd-ts/api/authpb";
import { AlarmType, decodeAlarmMember, decodeMetadata } from "@etcd-ts/api/etcdserverpb";
import { type BucketName, decodeLeaseRow, leaseRowKey } from "@etcd-ts/store";
import { readMain, readUint64 } from "@etcd-ts/store/rows";
import { tableNames } from "../database.js";
import { decodeLongRow } from "../storage/backend/long-rows.js";
import { isStoredKeysRow } from "../storage/stored-keys-name.js";
import { nameCaveat, onlyChecksum, type Report, type SalvageFinding } from "./findings.js";
import type { Compaction } from "./key-survey.js";
import type { Position } from "./log-tail.js";
import type { MendedRows } from "./mended-rows.js";
import type { StoredRow } from "./stored-rows.js";

type Table = Exclude<(typeof tableNames)[number], "key" | "members" | "members_removed">;

const isNumber = (value: Uint8Array): boolean => value.length === 8 && Number.isSafeInteger(readUint64(value, 0));
const isRevision = (value: Uint8Array): boolean => value.length === 17 && Number.isSafeInteger(readMain(value));
const isVersion = (value: Uint8Array): boolean => /^\d+\.\d+\.\d+$/.test(latin1FromBytes(value));
const isJson = (value: Uint8Array): boolean => typeof JSON.parse(latin1FromBytes(value)) === "object";

type Form = (key: Uint8Array, value: Uint8Array) => boolean;

function byName(forms: Readonly<Record<string, (value: Uint8Array) => boolean>>): Form {
  return (key, value) => new Map(Object.entries(forms)).get(latin1FromBytes(key))?.(value) ?? false;
}

const clusterRows = byName({ clusterVersion: isVersion, downgrade: isJson, recovery: isJson, restore: isJson });

/** Whether a row is one that a member can have written; may throw if not. This is all that checks a row without a checksum. */
const forms: Readonly<Record<Table, Form>> = {
  alarm: (key) => decodeAlarmMember(key).alarm > 0,
  auth: byName({ authEnabled: (value) => value.length === 1 && (value[0] as number) <= 1, authRevision: isNumber }),
  authRoles: (key, value) => compareBytes(decodeRole(value).name, key) === 0,
  authUsers: (key, value) => compareBytes(decodeUser(value).name, key) === 0,
  cluster: (key, value) => isStoredKeysRow(key) || clusterRows(key, value),
  lease: (key, value) => compareBytes(leaseRowKey(decodeLeaseRow(value).id), key) === 0,
  meta: byName({
    confState: isJson,
    consistent_index: isNumber,
    finishedCompactRev: isRevision,
    scheduledCompactRev: isRevision,
    storageVersion: isVersion,
    term: isNumber,
  }),
  overflow: (key, value) => {
    const row = decodeLongRow(key, value);
    const table = tableNames[row.table];
    return (table === "authRoles" || table === "authUsers") && forms[table](row.key, row.value);
  },
  owner: () => true,
};

export class StateRows {
  /** Some rows have no checksum. */
  isUnverified = false;
  /** The leases whose rows are damaged. */
  readonly lostLeases: bigint[] = [];
  readonly #rows = new Map<Table, Map<string, Uint8Array>>();
  /** The tables that have lost rows, each with their keys; undefined when not all of these are known. */
  readonly #losses = new Map<Table, Set<string> | undefined>();
  readonly #report: Report;

  constructor(source: MendedRows, report: Report) {
    this.#report = report;
    for (const table of Object.keys(forms) as Table[]) this.#rows.set(table, new Map());
    for (const table of this.#rows.keys()) {
      const number = tableNames.indexOf(table);
      for (const piece of source.pieces(number)) {
        if (piece.kind === "row") {
          this.isUnverified ||= piece.checksum === undefined;
          this.#add(table, piece);
          continue;
        }
        // The remains may be outdated, and an old row of a user or role may grant what was revoked.
        this.#losses.set(table, undefined);
        if (table !== "owner") report("lost", `${piece.digest.rows} rows of table "${table}"`);
      }
    }
  }

  /** The last entry that the database has applied; undefined when that is lost. */
  get applied(): Position | undefined {
    const [index, term] = ["consistent_index", "term"].map((name) => this.get("meta", name));
    if (index === undefined && this.isLost("meta", "consistent_index")) return undefined;
    return {
      index: index === undefined ? 0 : readUint64(index, 0),
      term: term === undefined ? 0 : readUint64(term, 0),
    };
  }

  get compaction(): Compaction {
    const [scheduled, finished] = ["scheduledCompactRev", "finishedCompactRev"].map((name) => {
      const value = this.get("meta", name);
      return value === undefined ? (this.isLost("meta", name) ? undefined : 0) : readMain(value);
    });
    return { scheduled, finished };
  }

  /** See backend/owner.ts. */
  get owner(): Uint8Array | undefined {
    return this.get("owner", "wal_metadata");
  }

  /** Whether the tables have all that decides a request's result, apart from the keys. */
  get isExact(): boolean {
    const hasUnknownLeases = this.hasLosses("lease") && this.#losses.get("lease") === undefined;
    const tables = ["alarm", "auth", "authRoles", "authUsers", "overflow"] as const;
    return !hasUnknownLeases && !tables.some((table) => this.hasLosses(table));
  }

  get isAuthEnabled(): boolean {
    return this.get("auth", "authEnabled")?.[0] === 1;
  }

  /** Whether a CORRUPT alarm names the database's member, or member 0, which stands for all. */
  get hasOwnCorruptAlarm(): boolean {
    const alarms = [...(this.#rows.get("alarm")?.keys() ?? [])].map((key) => decodeAlarmMember(bytesFromLatin1(key)));
    const isOwn = (id: bigint): boolean =>
      id === 0n || this.owner === undefined || id === decodeMetadata(this.owner).nodeId;
    return alarms.some(({ alarm, memberId }) => alarm === AlarmType.CORRUPT && isOwn(memberId));
  }

  /** Without a checksum, one flipped bit looks the same as `auth disable`. */
  get mayHaveAuth(): boolean {
    return this.isUnverified && this.get("auth", "authEnabled")?.[0] === 0 && this.has("authUsers", "root");
  }

  hasLosses(table: Table): boolean {
    return this.#losses.has(table);
  }

  /** Whether the table may have had this row, and does not have it now. */
  isLost(table: Table, key: string): boolean {
    return this.get(table, key) === undefined && this.hasLosses(table) && (this.#losses.get(table)?.has(key) ?? true);
  }

  has(table: Table, key: string): boolean {
    return this.get(table, key) !== undefined;
  }

  set(table: Table, key: string, value: Uint8Array): void {
    this.#rows.get(table)?.set(key, value);
  }

  *rows(): Generator<readonly [BucketName, Uint8Array, Uint8Array]> {
    for (const [table, rows] of this.#rows) {
      if (table === "owner" || table === "overflow") continue;
      for (const [key, value] of rows) yield [table, bytesFromLatin1(key), value];
    }
  }

  get(table: Table, key: string): Uint8Array | undefined {
    return this.#rows.get(table)?.get(key);
  }

  #add(table: Table, row: StoredRow): void {
    const { key, value } = row;
    if (row.isDamaged || !isWellFormed(table, row)) return this.#lose(table, row);
    if (row.isUncertain === true && table !== "owner") {
      this.#report("uncertain", ...rowNamed(table, key), `: ${onlyChecksum}`);
    }
    if (table !== "overflow") return this.set(table, latin1FromBytes(key), value.slice());
    const long = decodeLongRow(key, value);
    this.set(tableNames[long.table] as Table, latin1FromBytes(long.key), long.value.slice());
  }

  #lose(table: Table, { key, isDamaged }: StoredRow): void {
    // Only a checksum shows that the key is not what is damaged.
    if (!isDamaged) this.#losses.set(table, undefined);
    else if (!this.hasLosses(table)) this.#losses.set(table, new Set());
    this.#losses.get(table)?.add(latin1FromBytes(key));
    const caveat = isDamaged || table === "overflow" ? "" : nameCaveat;
    if (table === "lease" && key.length === 8) this.lostLeases.push(leaseIdIn(key));
    else if (table !== "owner") this.#report("lost", ...rowNamed(table, key), caveat);
  }
}

function rowNamed(table: Table, key: Uint8Array): SalvageFinding["parts"] {
  if (table === "authUsers") return ["user ", key.slice()];
  if (table === "authRoles") return ["role ", key.slice()];
  if (table === "overflow") return ["a user or role with a very long name"];
  if (table === "lease" && key.length === 8) return [`lease ${BigInt.asUintN(64, leaseIdIn(key)).toString(16)}`];
  return ["the row ", key.slice(), ` of table "${table}"`];
}

function leaseIdIn(key: Uint8Array): bigint {
  return new DataView(key.slice().buffer).getBigInt64(0);
}

function isWellFormed(table: Table, { key, value }: StoredRow): boolean {
  try {
    return forms[table](key, value);
  } catch {
    return false;
  }
}
