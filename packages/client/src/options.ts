/** Checks of arguments, for callers without a compiler. A mistake is a `TypeError` before anything is sent. */

/** What the value of an option must be. */
export interface Rule {
  readonly expected: string;
  accepts(value: unknown): boolean;
}

/** The options of a method, by name. */
export type Rules = Readonly<Record<string, Rule>>;

/** A Uint8Array of any realm: test runners such as Jest have their own constructors. */
export function isByteArray(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && (value as Uint8Array)[Symbol.toStringTag] === "Uint8Array";
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

type RuleName =
  | "boolean"
  | "string"
  | "bytes"
  | "integer"
  | "positive"
  | "number"
  | "id"
  | "function"
  | "object"
  | "array"
  | "signal";

export const is: Readonly<Record<RuleName, Rule>> = {
  boolean: { expected: "a boolean", accepts: (value) => typeof value === "boolean" },
  string: { expected: "a string", accepts: (value) => typeof value === "string" },
  bytes: { expected: "a string or a Uint8Array", accepts: (value) => typeof value === "string" || isByteArray(value) },
  integer: { expected: "an integer", accepts: Number.isInteger },
  positive: { expected: "a positive integer", accepts: (value) => Number.isInteger(value) && Number(value) > 0 },
  number: { expected: "a number", accepts: (value) => typeof value === "number" && !Number.isNaN(value) },
  id: { expected: "a bigint", accepts: (value) => typeof value === "bigint" },
  function: { expected: "a function", accepts: (value) => typeof value === "function" },
  object: { expected: "an object", accepts: isObject },
  array: { expected: "an array", accepts: Array.isArray },
  signal: { expected: "an AbortSignal", accepts: (value) => isObject(value) && "addEventListener" in value },
};

export function oneOf(...names: readonly string[]): Rule {
  return {
    expected: `one of ${names.map((name) => `"${name}"`).join(", ")}`,
    accepts: (value) => names.includes(value as string),
  };
}

export const waitRules: Rules = { signal: is.signal, timeoutMs: is.number };
export const callRules: Rules = { ...waitRules, metadata: is.array };

/** Throws TypeError unless the rule accepts the value. The message has the value's type, never text that may be secret. */
export function check(what: string, value: unknown, rule: Rule): void {
  if (!rule.accepts(value)) throw new TypeError(`${what} must be ${rule.expected}, not ${describe(value)}`);
}

/** Throws TypeError for an option that is unknown or has a value of the wrong type. An undefined value counts as absent. */
export function checkOptions(method: string, options: unknown, rules: Rules): void {
  if (!isObject(options) || Array.isArray(options) || is.signal.accepts(options)) {
    throw new TypeError(`the options of ${method} must be an object, not ${describe(options)}`);
  }
  for (const name of Object.keys(options)) {
    const value = (options as Record<string, unknown>)[name];
    if (value === undefined) continue;
    const rule = Object.hasOwn(rules, name) ? rules[name] : undefined;
    if (rule === undefined) throw new TypeError(`${method} has no option ${JSON.stringify(name)}`);
    if (!rule.accepts(value)) check(`the option ${name} of ${method}`, value, rule);
  }
}

function describe(value: unknown): string {
  if (value === null || value === undefined || typeof value === "number") return String(value);
  if (!isObject(value)) return `a ${typeof value}`;
  return `an instance of ${value.constructor?.name ?? "Object"}`;
}
