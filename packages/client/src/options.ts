/**
 * Checks of arguments, for plain JavaScript callers. What has one plain meaning is converted, such as `"5"` for a
 * number or `null` for an absent option. What would make a call do something other than was meant is a `TypeError`
 * before anything is sent.
 */

import { misspeltName } from "./spelling.js";

/** What an argument or the value of an option must be. */
export interface Rule {
  readonly expected: string;
  /** Applied first. Returns the value itself when it has no other form. */
  convert?(value: unknown): unknown;
  accepts(value: unknown): boolean;
  /** For an array: tells which item the error should describe. */
  acceptsItem?(item: unknown): boolean;
}

/** Says what to do instead of giving an option that the method lacks, or returns undefined if ignoring it does no harm. */
export type Advice = (value: unknown, options: Readonly<Record<string, unknown>>) => string | undefined;

/** Refuses an option unless its value, such as `false` or 0, asks for nothing. */
export function whenSet(advice: string): Advice {
  return (value) => (value ? advice : undefined);
}

/** Whether the options are a lock, a mutex, a term or a lease. A program passes one for its `signal`, as the types allow. */
export function isLock(options: object): boolean {
  return "signal" in options && "isHeld" in options;
}

/** Whether it is a condition, or something that has a fence: a lock, a mutex, a term or a job. */
export function isFencing(value: unknown): boolean {
  return isObject(value) && ("targetUnion" in value || (isLock(value) && "fence" in value));
}

/** Whether the property is one that the options have because they are a lock, a mutex, a term, a job or a lease. */
export function isFieldOfLock(name: string, options: object): boolean {
  if (!isLock(options) && !(lockRevision in options)) return false;
  if (name === "id") return "attempt" in options || "lease" in options;
  if (name === "value") return "attempt" in options;
  if (name === "lease") return "id" in options && options.id === (options as { lease?: unknown }).lease;
  return ["signal", "revision", "isHeld", "release", "proclaim", "key", "attempt"].includes(name);
}

/** A lock has its `revision` under this key too, so that another revision in `{ ...lock, revision }` can be told from it. */
export const lockRevision: unique symbol = Symbol.for("etcd-ts.lockRevision");

/**
 * The options that a lock stands for. Its `revision` says when it joined its queue, so a read at that revision would miss the
 * writes of the holders before it. The signal and the fence are read by name, because they may be inherited.
 */
function optionsOfLock(lock: Readonly<Record<string | symbol, unknown>>): object {
  const { signal, fence, revision, [lockRevision]: own = revision } = lock;
  return { ...lock, signal, fence, revision: revision === own ? undefined : revision, [lockRevision]: null };
}

/** Whether the options are an entry. A read takes its `revision`. */
export function isEntry(options: object): boolean {
  return "key" in options && "value" in options && "lease" in options;
}

/** Applies a refusal except to these kinds of objects, whose other properties ask for nothing. */
export function exceptFor(kinds: readonly ((options: object) => boolean)[], advice: Advice | string): Advice {
  return (value, options) => {
    if (kinds.some((isKind) => isKind(options))) return undefined;
    return typeof advice === "string" ? advice : advice(value, options);
  };
}

/**
 * The options of a method, by name. A string stands for a name that the method lacks, and says what to do instead. A name that
 * begins with `^` is a regular expression, for names that have no rule of their own.
 */
export type Rules = Readonly<Record<string, Rule | Advice | string>>;

/** A Uint8Array of any realm: test runners such as Jest have their own constructors. */
export function isByteArray(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && (value as Uint8Array)[Symbol.toStringTag] === "Uint8Array";
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

function toNumber(value: unknown): unknown {
  return typeof value === "string" && value.trim() !== "" && !Number.isNaN(Number(value)) ? Number(value) : value;
}

/** Requests hold numbers up to ±2^53, which is far above every revision, limit and TTL. A larger one cannot be encoded. */
export function saturated(number: number): number {
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(number, Number.MAX_SAFE_INTEGER));
}

/** Null is 0, so that `ifRevision: null` stays a condition. */
function toInteger(value: unknown): unknown {
  const number = toNumber(value === null ? 0 : value);
  return typeof number === "number" && Number.isFinite(number) ? saturated(Math.trunc(number)) : number;
}

function toLeaseId(value: unknown): unknown {
  if (isObject(value) && "id" in value) return value.id;
  return typeof value === "string" && /^(-?\d+|0x[\da-f]+)$/i.test(value) ? BigInt(value) : value;
}

function toByteArray(value: unknown): unknown {
  return Array.isArray(value) && value.every((item) => item === (item & 0xff)) ? Uint8Array.from(value) : value;
}

/** Numbers, and objects such as ids that have a text of their own. */
function toName(value: unknown): unknown {
  if (typeof value === "number" || typeof value === "bigint" || typeof value === "boolean") return String(value);
  if (!isObject(value) || !("toString" in value) || (isByteArray(value) && !Buffer.isBuffer(value))) return value;
  const text = String(value);
  return text.includes("[object ") ? value : text;
}

type RuleName =
  | "boolean"
  | "string"
  | "name"
  | "prefix"
  | "bytes"
  | "integer"
  | "limit"
  | "positive"
  | "number"
  | "id"
  | "function"
  | "object"
  | "array"
  | "signal";

export const is: Readonly<Record<RuleName, Rule>> = {
  boolean: {
    expected: "a boolean",
    convert: (value) => (value === 0 || value === "" ? false : value),
    accepts: (value) => typeof value === "boolean",
  },
  string: { expected: "a string", accepts: (value) => typeof value === "string" },
  name: {
    expected: "a string",
    convert: (value) => wellFormed(toName(value)),
    accepts: (value) => typeof value === "string",
  },
  prefix: { expected: "a string", convert: wellFormed, accepts: (value) => typeof value === "string" },
  bytes: {
    expected: "a string or a Uint8Array",
    convert: toByteArray,
    accepts: (value) => typeof value === "string" || isByteArray(value),
  },
  integer: { expected: "an integer", convert: toInteger, accepts: Number.isSafeInteger },
  limit: {
    expected: "an integer",
    convert: (value) => (value === Number.POSITIVE_INFINITY ? 0 : toInteger(value)),
    accepts: Number.isSafeInteger,
  },
  positive: {
    expected: "a positive integer",
    convert: toNumber,
    accepts: (value) => Number.isInteger(value) && Number(value) > 0,
  },
  number: {
    expected: "a number",
    convert: toNumber,
    accepts: (value) => typeof value === "number" && !Number.isNaN(value),
  },
  id: {
    expected: "a bigint or a lease",
    convert: toLeaseId,
    accepts: (value) => typeof value === "bigint",
  },
  function: { expected: "a function", accepts: (value) => typeof value === "function" },
  object: { expected: "an object", accepts: isObject },
  array: {
    expected: "an array",
    convert: (value) =>
      isObject(value) && !Array.isArray(value) && Symbol.iterator in value ? [...(value as Iterable<unknown>)] : value,
    accepts: Array.isArray,
  },
  signal: { expected: "an AbortSignal", accepts: (value) => isObject(value) && "addEventListener" in value },
};

export function oneOf(...names: readonly string[]): Rule {
  return {
    expected: `one of ${names.map((name) => `"${name}"`).join(", ")}`,
    accepts: (value) => names.includes(value as string),
  };
}

export const callRules: Rules = {
  signal: is.signal,
  timeoutMs: is.number,
  metadata: { ...is.array, expected: "an array of [name, value] pairs", accepts: areHeaders },
};

function areHeaders(value: unknown): boolean {
  const isHeader = (entry: unknown): boolean =>
    Array.isArray(entry) && typeof entry[0] === "string" && is.bytes.accepts(entry[1]);
  return Array.isArray(value) && value.every(isHeader);
}

/** These objects keep their contents elsewhere than in properties, so as options they would look empty. */
const containerTag = /^\[object (Array|Set|Map|Promise|RegExp|Date)\]$/;

/**
 * Returns the value in the rule's form, or throws TypeError. The message has the value's type, never text that may be
 * secret.
 */
export function check<T>(what: string, value: T, rule: Rule): T {
  const converted = rule.convert === undefined ? value : rule.convert(value);
  if (rule.accepts(converted)) return converted as T;
  const wrongItems = Array.isArray(converted) ? converted.filter((item) => rule.acceptsItem?.(item) === false) : [];
  const found = wrongItems.length > 0 ? `one that contains ${describe(wrongItems[0])}` : describe(value);
  throw new TypeError(`${what} must be ${rule.expected}, not ${found}`);
}

/**
 * Returns the options with their values in the rules' forms: the object itself unless it is a lock or one was converted.
 * Throws TypeError for a value of the wrong type, and for a name that is a misspelling or that the rules refuse. Other
 * properties are left alone, because programs pass their own settings objects.
 */
export function checkOptions<T>(method: string, options: T, rules: Rules): T {
  // This is what `condition && { ttl }` gives.
  if (options === false || options === 0) return {} as T;
  // `keys.map(get)` passes an index. Where there is a TTL, a number was probably meant as one.
  if (typeof options === "number" && !Object.hasOwn(rules, "ttl")) return {} as T;
  if (!isObject(options) || containerTag.test(Object.prototype.toString.call(options)) || is.signal.accepts(options)) {
    throw new TypeError(`the options of ${method} must be an object, not ${describe(options)}`);
  }
  const takesLock = (isLock(options) || lockRevision in options) && ("signal" in rules || "fence" in rules);
  return checkValues(method, takesLock ? optionsOfLock(options as Record<string, unknown>) : options, rules) as T;
}

/** Works like `checkOptions`, but refuses every property that it does not know. A lock or a lease can still be the options. */
export function checkKnownOptions<T>(method: string, options: T, rules: Rules): T {
  if (typeof options === "number") check(`the options of ${method}`, options, is.object);
  const checked = checkOptions(method, options, rules);
  const known = knownNames(rules);
  for (const [name, value] of Object.entries(checked as object)) {
    if (value === undefined || value === null || known.includes(name)) continue;
    // A read takes the signal of a lock, and needs no fence.
    if (known.includes("signal") && isFieldOfLock(name === "fence" ? "signal" : name, checked as object)) continue;
    throw new TypeError(`${method} has no option ${JSON.stringify(name)}; it takes ${known.join(", ")}`);
  }
  return checked;
}

function knownNames(rules: Rules): string[] {
  return Object.keys(rules).filter((name) => typeof rules[name] === "object");
}

function checkValues(method: string, options: object, rules: Rules): object {
  let checked = options;
  for (const name of Object.keys(options)) {
    const value = (options as Record<string, unknown>)[name];
    const rule = Object.hasOwn(rules, name) ? rules[name] : undefined;
    if (value === undefined) {
      // `entry?.revision` of an absent key gives this, and the write would then have no condition.
      if (name === "ifRevision" && rule !== undefined) refuseUndefinedCondition(method, rule);
      continue;
    }
    if (typeof rule !== "object") {
      if (value !== null) refuseMistake(method, name, options as Record<string, unknown>, rules);
    } else if (!rule.accepts(value)) {
      const isAbsent = value === null && !rule.accepts(rule.convert?.(value));
      checked = { ...checked, [name]: isAbsent ? undefined : check(`the option ${name} of ${method}`, value, rule) };
    }
  }
  return checked;
}

function refuseUndefinedCondition(method: string, rule: Rules[string]): never {
  if (typeof rule === "string") throw new TypeError(`${method} has no option "ifRevision"; ${rule}`);
  throw new TypeError(
    `the option ifRevision of ${method} is undefined; write "entry?.revision ?? 0", where 0 means that the key does not exist, or leave the option out`,
  );
}

function refuseMistake(method: string, name: string, options: Readonly<Record<string, unknown>>, rules: Rules): void {
  // If the option itself is also present, a similar name is the program's own property.
  const meant = misspeltName(
    name,
    knownNames(rules).filter((each) => !(each in options)),
  );
  const rule = Object.hasOwn(rules, name)
    ? rules[name]
    : meant
      ? `did you mean "${meant}"?`
      : ruleByPattern(name, rules);
  const advice = typeof rule === "function" ? rule(options[name], options) : rule;
  if (advice !== undefined) throw new TypeError(`${method} has no option ${JSON.stringify(name)}; ${advice}`);
  // Whatever it is called, a lock among the options of a write is meant to fence it.
  const value = options[name] as { readonly fence?: unknown };
  if ("fence" in rules && isFencing(value) && (value.fence ?? value) !== options["fence"]) {
    throw new TypeError(`${method} has no option ${JSON.stringify(name)}; ${howToFence}`);
  }
}

export const howToFence = "to fence a write, pass the lock, term or job itself as its options, or as { ...lock, ttl }";

function ruleByPattern(name: string, rules: Rules): Rules[string] | undefined {
  const pattern = Object.keys(rules).find((each) => each.startsWith("^") && new RegExp(each).test(name));
  return pattern === undefined ? undefined : rules[pattern];
}

function describe(value: unknown): string {
  if (value === null || value === undefined || typeof value === "number") return String(value);
  if (!isObject(value)) return `a ${typeof value}`;
  return `an instance of ${value.constructor?.name ?? "Object"}`;
}

/** UTF-8 has U+FFFD for every lone surrogate, so different keys would be stored as one. */
function wellFormed(key: unknown): unknown {
  if (typeof key !== "string" || !/\p{Surrogate}/u.test(key)) return key;
  throw new TypeError(`the key ${describe(key)} has half of a surrogate pair, which UTF-8 cannot hold`);
}
