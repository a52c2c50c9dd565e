/**
 * Options that other libraries have and this one lacks. Releases have ignored them, so refusing them would stop programs that
 * run. Each gets one process warning instead, which names the right form and never shows the value.
 */

import { type Advice, is, isEntry, isLock, type Rules } from "./options.js";

/** The subjects that were warned of. They come from the tables of rules, so their number is limited. */
const warned: Set<string> = new Set();

export function warnOnce(subject: string, advice: string): void {
  if (warned.has(subject)) return;
  warned.add(subject);
  process.emitWarning(`${subject}; ${advice}`, "EtcdIgnoredOptionWarning");
}

/**
 * Rules that warn of the names, which are separated by spaces. Nothing is lost, and nothing is said, if one of the options in
 * `unless` is given too, or if the name is a field of an object that the SDK has returned.
 */
export function ignored(names: string, advice: string, unless: readonly string[] = []): Rules {
  const ruleOf =
    (name: string): Advice =>
    (value, options, method) => {
      const isCovered = unless.some((other) => isGiven(other, options[other])) || isReturnedField(name, options);
      if (asksForSomething(name, value) && !isCovered) warnOnce(`${method} ignores the option "${name}"`, advice);
      return undefined;
    };
  return Object.fromEntries(names.split(" ").map((name) => [name, ruleOf(name)]));
}

/** The lease 0 is none, but `ifRevision: 0` is a condition. */
function isGiven(name: string, value: unknown): boolean {
  return value !== undefined && value !== null && !(name === "lease" && value === 0n);
}

/** In Consul and NATS KV, the version 0 asks for a key that does not exist. */
function asksForSomething(name: string, value: unknown): boolean {
  // Ascending order by key is what a read gives anyway.
  if (/order|sort|dir/i.test(name) && typeof value === "string" && /^(asc(end(ing)?)?|key|none)$/i.test(value))
    return false;
  if (name === "ascending" || name === "ScanIndexForward") return value === false;
  return Boolean(value) || (value === 0 && (name === "cas" || name === "previousSeq"));
}

function isReturnedField(name: string, options: object): boolean {
  if (name === "lease") return isEntry(options) || isLock(options);
  return name === "cursor" && "entries" in options;
}

/** Deno KV's `list` takes its options after a selector. An index or an array comes from a call such as `map(count)`. */
export function warnOfSecondArgument(method: string, argument: unknown): void {
  if (!is.object.accepts(argument) || Array.isArray(argument) || Object.keys(argument as object).length === 0) return;
  warnOnce(`${method} ignores its second argument`, "give all options in the first");
}

/**
 * Deno KV's `check` takes an entry that was read. Here an entry passes for a condition because it has a `key`, and the server
 * then tests whether that key, without the keyspace's prefix, is absent.
 */
export function warnOfEntriesAsConditions(conditions: readonly object[]): void {
  for (const condition of conditions) {
    if ("targetUnion" in condition) continue;
    const field = ["revision", "modRevision", "versionstamp"].find((name) => name in condition);
    if (field === undefined) continue;
    warnOnce(
      `a transaction takes only the key of an entry that is given as a condition, not its ${field}`,
      "use a keyspace's compare.revision(key, revision), or compare.modRevision",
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
  "expireIn expiresIn expire expires expiry expireAt expiresAt expiration expirationTtl maxAge EX PX EXAT PXAT ex px exat pxat";
/** Names for a TTL with its unit. */
export const otherTtlNames = "ttlMs ttlMillis ttlSec ttlSecs ttlSeconds";

/** Refuses a TTL under a name with its unit and warns of other names for an expiry, unless the write expires anyway. */
export function otherTtlRules(advice: string): Rules {
  const refuse: Advice = (value, { ttl, lease }) => (value && !ttl && !lease ? advice : undefined);
  return {
    ...ignored(otherExpiryNames, advice, ["ttl", "lease"]),
    ...Object.fromEntries(otherTtlNames.split(" ").map((name) => [name, refuse])),
  };
}

/** Names for the condition of a write, as in node-redis, NATS KV, Consul, Deno KV, S3, etcd v2. */
export function otherConditionRules(advice: Readonly<Record<"absent" | "exists" | "unchanged", string>>): Rules {
  const unless = ["ifRevision"];
  return {
    ...ignored("NX nx ifNotExists ifAbsent onlyIfNew ifNoneMatch", advice.absent, unless),
    ...ignored("XX xx ifExists", advice.exists, unless),
    ...ignored(
      "cas previousSeq versionstamp ifMatch ifVersion prevIndex prevValue condition",
      advice.unchanged,
      unless,
    ),
  };
}
