/**
 * The options of a keyspace's methods and of `commit`. A method refuses another method's option only where ignoring it would
 * give a wrong result, because programs pass one object to several methods. tests/e2e/sampled/sdk-options.test.ts has the table.
 */

import {
  foreign,
  otherConditionRules,
  otherDirectionNames,
  otherExpiryNames,
  otherSortNames,
  otherTtlNames,
  otherTtlRules,
} from "../foreign-options.js";
import { type ExpiringOp, fenceRules, noFenceRules, type Txn } from "../ops.js";
import {
  type Advice,
  callRules,
  check,
  checkOptions,
  exceptFor,
  is,
  isFieldOfLock,
  isLock,
  type Rule,
  type Rules,
  whenSet,
} from "../options.js";

const inCommit = 'make it a condition in "if" of commit';
const asCondition = 'use compare.revision(key, revision) in "if" of commit';
const notInUpdate = 'update compares the revision that it has read; use put with "ifRevision"';
const byKey = 'entries are sorted by key; for descending order, use "reverse: true"';
const wholeHistory = "it yields all changes, oldest first";

const expiry: Rules = { lease: is.id, ttl: is.positive, ...otherTtlRules('use "ttl", in seconds') };
const noConditions: Rules = {
  ...fenceRules,
  if: whenSet(inCommit),
};
const otherKeyRules: Rules = {
  ...foreign("keyPrefix", 'use a keyspace, or the client\'s "namespace"'),
  ...foreign("recursive recurse", "use deleteAll"),
};
/** The low-level client's ranges. A keyspace's methods for one key never act on another. */
const noRange = (advice: string): Rules => foreign("prefix fromKey rangeEnd", advice);
const noKeeping: Rules = foreign("ignoreLease ignoreValue", "use update, which keeps the expiry");
const asIfRevision: Advice = (_, { ifRevision }) => (ifRevision === undefined ? 'use "ifRevision"' : undefined);
const conditional: Rules = {
  ...noConditions,
  ...otherConditionRules({
    absent: 'to write only a key that does not exist, use "ifRevision: 0"',
    exists: 'use compare.exists(key) in "if" of commit',
    unchanged: 'use "ifRevision" with the revision of the entry, or 0 for a key that does not exist',
  }),
  ...otherKeyRules,
  ifRevision: is.integer,
  revision: asIfRevision,
};
const otherConditions = otherConditionRules({
  absent: 'use compare.absent(key) in "if" of commit',
  exists: 'use compare.exists(key) in "if" of commit',
  unchanged: asCondition,
});
const operation: Rules = {
  ...noConditions,
  ...otherConditions,
  ...noFenceRules,
  ifRevision: asCondition,
  revision: asCondition,
};
const read: Rules = { ...callRules, revision: is.integer };
/** `false` is what `isLaterPage && key` gives, and no key. */
const bound: Rule = { ...is.name, convert: (value) => (value === false ? "" : is.name.convert?.(value)) };
const counted: Rules = {
  ...read,
  ...foreign("start from gt gte after startAfter startkey start_key", 'use "startKey", which is included', [
    "startKey",
  ]),
  ...foreign("end to lt lte before rangeEnd endkey end_key", 'use "endKey", which is left out', ["endKey"]),
  prefix: is.prefix,
  startKey: bound,
  endKey: bound,
};
const listed: Rules = {
  ...counted,
  ...foreign("offset skip", 'use page with "cursor"', ["cursor"]),
  ...foreign("keyOnly keys_only onlyKeys", 'use "keysOnly"', ["keysOnly"]),
  ...foreign(`${otherDirectionNames} sort`, byKey, ["reverse"]),
  ...foreign(otherSortNames, byKey),
  ...foreign("take maxKeys MaxKeys maxResults", 'use "limit"', ["limit"]),
  reverse: is.boolean,
  keysOnly: is.boolean,
};
const watchKey: Rules = {
  ...callRules,
  fromRevision: is.integer,
  withCurrent: is.boolean,
  startRevision: 'use "fromRevision"',
  revision: 'use "fromRevision"',
};
/** The low-level client's `prefix: true` asks for what a loop over a keyspace does anyway. */
const watchedPart: Rules = {
  ...foreign("startKey endKey", 'use "prefix"'),
  prefix: { ...is.prefix, convert: (value) => (typeof value === "boolean" ? "" : is.prefix.convert?.(value)) },
};

const noRevision = (advice: string): Advice => exceptFor([isLock], whenSet(advice));

type Method =
  | ("keyspace" | "get" | "getMany" | "count" | "list" | "page" | "remainingTtl" | "history")
  | ("put" | "update" | "delete" | "opPut" | "opDelete")
  | ("watch" | "watchKey" | "follow");

export const rulesOf: Readonly<Record<Method, Rules>> = {
  keyspace: {
    ...foreign(`ttl lease ${otherExpiryNames} ${otherTtlNames}`, 'give "ttl" to each write, in seconds'),
    ...foreign("keyPrefix prefix namespace", "the prefix is the first argument"),
    ...noFenceRules,
    ...foreign("lock term mutex fence", "pass the lock to each write as its options"),
    onInvalid: is.function,
  },
  get: { ...read, ...noRange("use list"), serializable: is.boolean, notBefore: is.integer },
  getMany: { ...read, ...noRange("use list") },
  count: counted,
  list: { ...listed, ...foreign("cursor", 'use page with "cursor"'), limit: is.limit },
  page: {
    ...listed,
    ...foreign("pageSize perPage per_page", 'use "limit"', ["limit"]),
    ...foreign("page pageToken nextToken continuationToken", 'use the "cursor" of the previous page', ["cursor"]),
    limit: is.positive,
    // A cursor of any type passes here, so that every bad one is an InvalidCursorError.
    cursor: { expected: "a cursor", accepts: () => true },
  },
  remainingTtl: { ...callRules, revision: noRevision("only the current TTL is known") },
  history: {
    ...callRules,
    revision: noRevision('use get with "revision"'),
    fromRevision: (value) => (Number(value) > 1 ? 'use watchKey with "fromRevision"' : undefined),
    ...foreign(`${otherDirectionNames} ${otherSortNames} sort`, wholeHistory),
    limit: whenSet(wholeHistory),
    reverse: whenSet(wholeHistory),
  },
  put: { ...callRules, ...expiry, ...conditional, ...noKeeping },
  update: {
    ...callRules,
    ...expiry,
    ...noConditions,
    ...otherConditionRules({ absent: notInUpdate, exists: notInUpdate, unchanged: notInUpdate }),
    ifRevision: notInUpdate,
    revision: exceptFor([isLock], notInUpdate),
  },
  delete: { ...callRules, ...conditional, ...noRange("use deleteAll({ prefix })") },
  opPut: { ...expiry, ...operation, ...noKeeping },
  opDelete: {
    ...operation,
    ...otherKeyRules,
    ...noRange("use deleteAll({ prefix }), or in a commit the low-level op.delete with the whole key"),
  },
  watch: { ...watchKey, ...watchedPart },
  watchKey,
  follow: {
    ...callRules,
    ...watchedPart,
    keepLastValid: is.boolean,
    revision: noRevision('use list with "revision", or watch with "fromRevision"'),
  },
};

/** Refuses everything that is not known, also `prefix: undefined`, because ignoring it would delete the whole keyspace. */
export function checkDeleteAll<T extends object>(options: T): T {
  const rules: Rules = { ...callRules, ...fenceRules, prefix: is.prefix };
  const advice = "to delete some keys, use { prefix }, or commit with op.delete for each";
  check("the options of deleteAll", options, {
    expected: `an object with options (${advice})`,
    accepts: () =>
      is.object.accepts(options) &&
      (isPlain(options) || ["prefix", ...Object.keys(callRules)].some((name) => name in options)),
  });
  const checked = checkOptions("deleteAll", options, { ...operation, ...rules });
  if ("prefix" in options) check("the option prefix of deleteAll", options.prefix, is.prefix);
  const isOfLock = (name: string): boolean => "fence" in options && isFieldOfLock(name, options);
  const other = Object.keys(options).find((name) => typeof rules[name] !== "object" && !isOfLock(name));
  if (other !== undefined) throw new TypeError(`deleteAll has no option ${JSON.stringify(other)}; ${advice}`);
  return checked;
}

/** Whether it is an object literal of any realm, and no collection. */
function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  const isIterable = Symbol.iterator in value || Symbol.asyncIterator in value;
  return !isIterable && (prototype === null || Object.getPrototypeOf(prototype) === null);
}

const expiryBesideTxn = foreign(
  `${otherExpiryNames} ${otherTtlNames}`,
  "use a keyspace's op.put(key, value, { ttl })",
  ["ttl", "lease"],
);

/** Refuses an expiry or a condition that stands beside a transaction, unless the transaction has it or does not need it. */
export function besideTxnRules({ compare = [], success = [], failure = [] }: Txn): Rules {
  const puts = (): readonly Readonly<Record<"ttl" | "lease", unknown>>[] =>
    [...success, ...failure].flatMap(({ ttl, request }: ExpiringOp) =>
      request?.kind === "requestPut" ? { ttl, lease: request.value.lease } : [],
    );
  const inPut =
    (name: "ttl" | "lease"): Advice =>
    (value) => {
      const isTaken = puts().some((put) => String(put[name]) === String(is.id.convert?.(value)));
      const isLost = Boolean(value) && !isTaken && puts().some(({ ttl, lease }) => !ttl && !lease);
      return isLost ? `use a keyspace's op.put(key, value, { ${name} })` : undefined;
    };
  const compares = (value: unknown): boolean =>
    compare.some(({ targetUnion }) => String(targetUnion?.value) === String(value));
  return {
    ...expiryBesideTxn,
    ...otherConditions,
    ttl: inPut("ttl"),
    lease: inPut("lease"),
    revision: (value, { fence }) => (compares(value) || fence ? undefined : asCondition),
    ifRevision: (value) => (compares(value) ? undefined : asCondition),
    ...fenceRules,
    if: (value) => (Array.isArray(value) && value.length > compare.length ? "put it in the first argument" : undefined),
  };
}
