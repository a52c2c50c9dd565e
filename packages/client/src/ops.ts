/**
 * Requests of the key-value service as users write them, for calls of their own and within transactions.
 * Source: etcd client/v3/op.go, compare.go.
 */

import type {
  CompareInit,
  DeleteRangeRequestInit,
  PutRequestInit,
  RangeRequestInit,
  RequestOpInit,
  TxnRequestInit,
  Compare as WireCompare,
} from "@etcd-ts/api/etcdserverpb";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
} from "@etcd-ts/api/etcdserverpb";
import {
  foreign,
  otherConditionRules,
  otherDirectionNames,
  otherSortNames,
  otherTtlRules,
  refuseEntriesAsConditions,
} from "./foreign-options.js";
import { type Bytes, type RangeOptions, toBytes, wireRange } from "./keys.js";
import {
  type Advice,
  callRules,
  check,
  checkOptions,
  exceptFor,
  howToFence,
  is,
  isLock,
  oneOf,
  type Rule,
  type Rules,
  whenSet,
} from "./options.js";

/** What pairs are sorted by. */
export type SortTarget = keyof typeof RangeRequest_SortTarget;
/** Says which way pairs are sorted; NONE leaves them by ascending key. */
export type SortOrder = keyof typeof RangeRequest_SortOrder;

/** Says which pairs are read, and how. */
export interface GetOptions extends RangeOptions {
  /** At most this many pairs are returned; 0 means no limit. */
  readonly limit?: number | undefined;
  /** Reads the keys as they were at this revision; 0 means the current one. */
  readonly revision?: number | undefined;
  readonly sort?: { readonly by: SortTarget; readonly order: SortOrder } | undefined;
  /** Reads the contacted member's local state without confirming it with a quorum: faster, but possibly stale. */
  readonly serializable?: boolean | undefined;
  readonly keysOnly?: boolean | undefined;
  readonly countOnly?: boolean | undefined;
  /** Bounds of the pairs' revisions, both inclusive; 0 means none. */
  readonly minModRevision?: number | undefined;
  readonly maxModRevision?: number | undefined;
  readonly minCreateRevision?: number | undefined;
  readonly maxCreateRevision?: number | undefined;
}

/** How a value is written. */
export interface PutOptions {
  /** The key is deleted with this lease, which is given by itself or by its id; 0 means that it has no lease. */
  readonly lease?: bigint | { readonly id: bigint } | undefined;
  /** Returns the pair that is overwritten. */
  readonly prevKv?: boolean | undefined;
  /** Keeps the value or the lease that the key has; it must exist. */
  readonly ignoreValue?: boolean | undefined;
  readonly ignoreLease?: boolean | undefined;
}

/** Says which pairs are deleted. */
export interface DeleteOptions extends RangeOptions {
  /** Returns the pairs that are deleted. */
  readonly prevKv?: boolean | undefined;
}

/** One operation of a transaction. */
export type Op = RequestOpInit;
/** A put of a keyspace. `checking` rejects if the keyspace's asynchronous check refuses the value. */
export type CheckedOp = Op & { readonly checking?: Promise<unknown> };
/** A put for which `Etcd.commit` grants a lease of `ttl` seconds. */
export type ExpiringOp = Op & { readonly ttl?: number };
/** One condition of a transaction. */
export type Compare = CompareInit;

/** Conditions, and what is done when all hold, or not. */
export interface Txn {
  /** All must hold for `success` to be done. */
  readonly compare?: readonly Compare[] | undefined;
  readonly success?: readonly Op[] | undefined;
  /** Done when one of the conditions does not hold. */
  readonly failure?: readonly Op[] | undefined;
}

const sortTargets = Object.keys(RangeRequest_SortTarget);
const sortOrders = Object.keys(RangeRequest_SortOrder);
const sortRule: Rule = {
  expected: `{ by: ${sortTargets.join(" | ")}, order: ${sortOrders.join(" | ")} }`,
  accepts: (value) => {
    const { by, order } = (value ?? {}) as { by?: string; order?: string };
    return (by ?? order) !== undefined && sortTargets.includes(by ?? "KEY") && sortOrders.includes(order ?? "NONE");
  },
};

/** The options of all reads, writes and watches together: programs use one object for several, such as a read and its watch. */
export const requestRules: Rules = {
  ...callRules,
  prefix: is.boolean,
  fromKey: is.boolean,
  rangeEnd: is.bytes,
  limit: is.limit,
  revision: is.integer,
  sort: sortRule,
  serializable: is.boolean,
  keysOnly: is.boolean,
  countOnly: is.boolean,
  minModRevision: is.integer,
  maxModRevision: is.integer,
  minCreateRevision: is.integer,
  maxCreateRevision: is.integer,
  notBefore: is.integer,
  pageLimit: is.integer,
  lease: is.id,
  prevKv: is.boolean,
  ignoreValue: is.boolean,
  ignoreLease: is.boolean,
  idempotent: is.boolean,
  startRevision: is.integer,
  progressNotify: is.boolean,
  filter: oneOf("noPut", "noDelete"),
  requireLeader: is.boolean,
  onInterrupted: is.function,
};

/** The options that fence a write. */
export const fenceRules: Rules = {
  fence: {
    expected: "the fence of a lock or a term",
    // `false` is what `isFenced && lock.fence` gives.
    accepts: (value) => value === false || (is.object.accepts(value) && "targetUnion" in (value as object)),
  },
  ...foreign("lock term mutex", "pass it as the options, or as { ...lock, ttl }", ["fence"]),
  // Every condition has this property, such as a `lock.fence` that was passed as the options.
  targetUnion: `a condition belongs in "if" of commit; ${howToFence}`,
};

/** An operation has no condition of its own. */
export const noFenceRules: Rules = {
  ...fenceRules,
  ...foreign("lock term mutex", "pass the lock to commit as its options"),
  fence: whenSet("pass the lock to commit as its options"),
};

const getRules: Rules = {
  ...requestRules,
  ...foreign(
    `${otherDirectionNames} ${otherSortNames} reverse`,
    'use "sort", such as { by: "KEY", order: "DESCEND" }',
    ["sort"],
  ),
};

const conditionAdvice = "use a transaction with a condition, or a keyspace";
/** Beside a range a revision is no condition: the object was made for a read of that range. */
const noRevision: Advice = (value, { prefix, fromKey, rangeEnd }) =>
  value && !(prefix || fromKey || rangeEnd) ? conditionAdvice : undefined;
/** These options of a keyspace's writes are refused here, because they would be ignored silently. */
export const deleteRules: Rules = {
  ...requestRules,
  ...otherConditionRules({ absent: conditionAdvice, exists: conditionAdvice, unchanged: conditionAdvice }),
  ifRevision: conditionAdvice,
  ...fenceRules,
  ...foreign("recursive recurse", 'use "prefix: true", or deleteAll of a keyspace', ["prefix"]),
  ...foreign("keyPrefix", 'use a keyspace, or the client\'s "namespace"'),
  revision: exceptFor([isLock], noRevision),
};
const expiryAdvice = 'grant a lease and pass it as "lease", or use a keyspace';
export const putRules: Rules = {
  ...deleteRules,
  ...otherTtlRules(expiryAdvice),
  ttl: expiryAdvice,
};

const opPutRules: Rules = { ...putRules, ...noFenceRules };
const opDeleteRules: Rules = { ...deleteRules, ...noFenceRules };

/** A list of objects that have this field. It catches the promise of a call given in place of an operation. */
function listWith(field: string, expected: string): Rule {
  const hasField = (item: unknown): boolean => typeof item === "object" && item !== null && field in item;
  return {
    ...is.array,
    expected,
    accepts: (value) => Array.isArray(value) && value.every(hasField),
    acceptsItem: hasField,
  };
}

export const compareList: Rule = listWith("key", "an array of conditions made by compare");
export const opList: Rule = listWith("request", "an array of operations made by op");
const txnRules: Rules = {
  compare: compareList,
  success: opList,
  failure: opList,
  if: 'use "compare"',
  then: 'use "success"',
  else: 'use "failure"',
  fence: "pass the lock as the options of the call",
};

export function rangeRequest(key: Bytes, given: GetOptions = {}): RangeRequestInit {
  const options = checkOptions("get", given, getRules);
  const { sort } = options;
  // Keys come in ascending order anyway, and a server can do without a sort.
  const sorted = sort !== undefined && !(sort.by === "KEY" && sort.order === "ASCEND");
  return {
    ...wireRange(key, options),
    limit: options.limit,
    revision: options.revision,
    sortOrder: sorted ? RangeRequest_SortOrder[sort.order] : undefined,
    sortTarget: sorted ? RangeRequest_SortTarget[sort.by] : undefined,
    serializable: options.serializable,
    keysOnly: options.keysOnly,
    countOnly: options.countOnly,
    minModRevision: options.minModRevision,
    maxModRevision: options.maxModRevision,
    minCreateRevision: options.minCreateRevision,
    maxCreateRevision: options.maxCreateRevision,
  };
}

export function putRequest(key: Bytes, value: Bytes, given: PutOptions = {}, rules: Rules = putRules): PutRequestInit {
  const options = checkOptions("put", given, rules);
  return {
    key: toBytes(key),
    value: toBytes(value),
    lease: options.lease as bigint | undefined,
    prevKv: options.prevKv,
    ignoreValue: options.ignoreValue,
    ignoreLease: options.ignoreLease,
  };
}

export function deleteRequest(
  key: Bytes,
  given: DeleteOptions = {},
  rules: Rules = deleteRules,
): DeleteRangeRequestInit {
  const options = checkOptions("delete", given, rules);
  return { ...wireRange(key, options), prevKv: options.prevKv };
}

export function txnRequest(txn: Txn): TxnRequestInit {
  const { compare, success, failure } = checkOptions("a transaction", txn, txnRules);
  refuseEntriesAsConditions(compare ?? []);
  const expires = ({ ttl }: ExpiringOp): boolean => ttl !== undefined;
  if (success?.some(expires) || failure?.some(expires)) {
    throw new TypeError("a put with a ttl must stand directly in a branch of commit");
  }
  return { compare, success, failure };
}

/** The asynchronous checks of the transaction's values, at any depth. */
export function checksOf({ success = [], failure = [] }: Txn): Promise<unknown>[] {
  return [...success, ...failure].flatMap(({ request, checking }: CheckedOp) =>
    request?.kind === "requestTxn" ? checksOf(request.value) : (checking ?? []),
  );
}

/** Whether a transaction has operations, and all of them read. */
export function onlyReads({ success = [], failure = [] }: Txn): boolean {
  const reads = ({ request }: Op): boolean => request?.kind === "requestRange";
  return success.length + failure.length > 0 && success.every(reads) && failure.every(reads);
}

/** Operations of transactions. */
export const op: {
  /** Reads a key or a range. */
  readonly get: (key: Bytes, options?: GetOptions) => Op;
  /** Writes a value. */
  readonly put: (key: Bytes, value: Bytes, options?: PutOptions) => Op;
  /** Deletes a key or a range. */
  readonly delete: (key: Bytes, options?: DeleteOptions) => Op;
  /** A transaction within the transaction. */
  readonly txn: (txn: Txn) => Op;
} = {
  get: (key, options) => ({ request: { kind: "requestRange", value: rangeRequest(key, options) } }),
  put: (key, value, options) => ({
    request: { kind: "requestPut", value: putRequest(key, value, options, opPutRules) },
  }),
  delete: (key, options) => ({
    request: { kind: "requestDeleteRange", value: deleteRequest(key, options, opDeleteRules) },
  }),
  txn: (txn) => ({ request: { kind: "requestTxn", value: txnRequest(txn) } }),
};

/** How a condition compares what is stored with the given value. */
export type CompareOperator = "=" | "!=" | ">" | "<";

const results: Readonly<Record<CompareOperator, WireCompare["result"]>> = {
  "=": Compare_CompareResult.EQUAL,
  "!=": Compare_CompareResult.NOT_EQUAL,
  ">": Compare_CompareResult.GREATER,
  "<": Compare_CompareResult.LESS,
};

/** With a range, the condition must hold for every key of it. A key that does not exist has zeros everywhere. */
type Compares<Value> = (key: Bytes, operator: CompareOperator, value: Value, range?: RangeOptions) => Compare;

/** Conditions of transactions. */
export const compare: {
  readonly value: Compares<Bytes>;
  /** How often the key was put since it was created. */
  readonly version: Compares<number>;
  readonly createRevision: Compares<number>;
  readonly modRevision: Compares<number>;
  readonly lease: Compares<bigint | { readonly id: bigint }>;
} = {
  value: (key, operator, value, range) => ({
    ...base(key, operator, "VALUE", range),
    targetUnion: { kind: "value", value: toBytes(value) },
  }),
  version: (key, operator, value, range) => ({
    ...base(key, operator, "VERSION", range),
    targetUnion: { kind: "version", value: checked(value ?? 0, is.integer) },
  }),
  createRevision: (key, operator, value, range) => ({
    ...base(key, operator, "CREATE", range),
    targetUnion: { kind: "createRevision", value: checked(value ?? 0, is.integer) },
  }),
  modRevision: (key, operator, value, range) => ({
    ...base(key, operator, "MOD", range),
    targetUnion: { kind: "modRevision", value: checked(value ?? 0, is.integer) },
  }),
  lease: (key, operator, value, range) => ({
    ...base(key, operator, "LEASE", range),
    targetUnion: { kind: "lease", value: checked(value, is.id) as bigint },
  }),
};

const operators: Rule = {
  ...oneOf(...Object.keys(results)),
  convert: (value) => (value === "==" || value === "===" ? "=" : value),
};

function checked<T>(value: T, rule: Rule): T {
  return check("the value of a condition", value, rule);
}

function base(key: Bytes, operator: CompareOperator, target: keyof typeof Compare_CompareTarget, range?: RangeOptions) {
  const result = results[check("the operator of a condition", operator, operators)];
  const keys = wireRange(key, checkOptions("a condition", range ?? {}, requestRules));
  return { ...keys, result, target: Compare_CompareTarget[target] };
}
