/**
 * Options that other libraries have and this one lacks. Ignoring one would overwrite a key or leave it without an expiry, so each is
 * a `TypeError` that names our form and never shows the value.
 */

import { type Advice, howToFence, is, isByteArray, isEntry, isFencing, isLock, type Rules } from "./options.js";

/**
 * Rules that refuse the names, which are separated by spaces. A name passes if one of the options in `unless` is given too, or if
 * it is a field of an object that the SDK has returned.
 */
export function foreign(names: string, advice: string, unless: readonly string[] = []): Rules {
  const ruleOf =
    (name: string): Advice =>
    (value, options) => {
      const isCovered = unless.some((other) => isGiven(other, options[other])) || isReturnedField(name, options);
      return asksForSomething(name, value) && !isCovered ? advice : undefined;
    };
  return Object.fromEntries(names.split(" ").map((name) => [name, ruleOf(name)]));
}

/** The lease 0 is none, but `ifRevision: 0` is a condition. */
function isGiven(name: string, value: unknown): boolean {
  return value !== undefined && value !== null && !(name === "lease" && value === 0n);
}

/** Such as `ifValue` and `onlyIfMatch`. */
const anyCondition = "^(if|onlyIf|only_if)[A-Z_-]";
/** Such as `prevExist` and `expectedVersion`, whose `false` or 0 is a condition too. */
const previousState =
  "^(prev|previous|expect|expected)_?([Ee]xist|[Vv]al|[Vv]ersion|[Rr]ev|[Ii]ndex|[Ss]eq|[Mm]od|[Ee][Tt]ag)";

/** In Consul, the version 0 asks for a key that does not exist. */
function asksForSomething(name: string, value: unknown): boolean {
  // Ascending order by key is what a read gives anyway.
  if (/order|sort|dir/i.test(name) && typeof value === "string" && /^(asc(end(ing)?)?|key|none)$/i.test(value))
    return false;
  if (name === "ascending" || name === "ScanIndexForward") return value === false;
  if (isByteArray(value) && name === "rangeEnd") return value.length > 0;
  if (name === "overwrite" || name === "upsert") return value === false;
  // A text such as "1.2.0" is the program's own version.
  if (name === "version") return /^\d+$/.test(String(value));
  if (name === previousState) return true;
  if (name === anyCondition) return value !== false;
  return Boolean(value) || (value === 0 && name === "cas");
}

function isReturnedField(name: string, options: object): boolean {
  if (name === "lease") return isEntry(options) || isLock(options);
  return name === "cursor" && "entries" in options;
}

/** Deno KV's `list` takes its options after a selector. An index or an array comes from a call such as `map(count)`. */
export function refuseSecondArgument(method: string, argument: unknown): void {
  if (!is.object.accepts(argument) || Array.isArray(argument) || Object.keys(argument as object).length === 0) return;
  throw new TypeError(`${method} takes no second argument; give all options in the first`);
}

/** A lock after the options of a write would fence nothing. */
export function refuseLateFence(method: string, argument: unknown): void {
  if (isFencing(argument)) throw new TypeError(`${method} takes no argument after its options; ${howToFence}`);
}

/**
 * Deno KV's `check` takes an entry that was read. Here an entry passes for a condition because it has a `key`, and the server
 * would test whether that key, without the keyspace's prefix, is absent.
 */
export function refuseEntriesAsConditions(conditions: readonly object[]): void {
  for (const condition of conditions) {
    if ("targetUnion" in condition) continue;
    const field = ["revision", "modRevision", "versionstamp"].find((name) => name in condition);
    if (field === undefined) continue;
    throw new TypeError(
      `an entry with a ${field} is not a condition; use a keyspace's compare.revision(key, revision), or compare.modRevision`,
    );
  }
}

/** Names for the direction of a list, as in SQL builders, etcd3, CouchDB, DynamoDB. */
export const otherDirectionNames: string =
  "order sortOrder sort_order direction sortDirection desc descend descending ascending backward backwards ScanIndexForward";
/** Names for what a list is sorted by. */
export const otherSortNames = "orderBy order_by sortBy sort_by sortTarget sort_target";

/** Names for an expiry, as in Deno KV, node-redis, Cloudflare KV, memjs, cookies. */
export const otherExpiryNames: string =
  "expireIn expiresIn expire expires expiry expireAt expiresAt expireAfter expireAfterSeconds timeToLive expiration expirationTtl maxAge EX PX EXAT PXAT ex px exat pxat";
/** Names for a TTL with its unit. */
export const otherTtlNames = "ttlMs ttlMillis ttlSec ttlSecs ttlSeconds";

/** Refuses other names for an expiry, unless the write expires anyway. */
export function otherTtlRules(advice: string): Rules {
  return {
    ...foreign(`${otherExpiryNames} ${otherTtlNames}`, advice, ["ttl", "lease"]),
    ...foreign("KEEPTTL keepTtl keepTTL", 'use update, which keeps the expiry, or pass the entry\'s "lease"', [
      "lease",
    ]),
  };
}

/** Names for the condition of a write, as in node-redis, NATS KV, Consul, Deno KV, S3, etcd v2. */
export function otherConditionRules(advice: Readonly<Record<"absent" | "exists" | "unchanged", string>>): Rules {
  const unless = ["ifRevision"];
  return {
    ...foreign(
      "NX nx ifNotExists ifAbsent onlyIfNew ifNoneMatch IfNoneMatch createOnly overwrite",
      advice.absent,
      unless,
    ),
    ...foreign("XX xx ifExists mustExist upsert", advice.exists, unless),
    ...foreign(
      `cas version versionstamp etag eTag ETag IfMatch resourceVersion condition ConditionExpression ${anyCondition} ${previousState}`,
      advice.unchanged,
      unless,
    ),
  };
}
