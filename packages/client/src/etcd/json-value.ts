/** Writes values as JSON, and refuses those that `JSON.stringify` would silently change. */

/** The way to a part of a value. */
export type Path = readonly (string | number)[];

const advice: Readonly<Record<string, string>> = {
  Map: "write Object.fromEntries(map)",
  Set: "write [...set]",
  Promise: "await it first",
};

/** Throws a TypeError that names the part that JSON cannot hold. `path` leads to `value`. */
export function toJson(value: unknown, path: Path = [], indent = ""): string {
  refuseLosses(value, [...path], new Set());
  return JSON.stringify(value, null, indent);
}

/** What `JSON.stringify` writes in place of the value. */
export function jsonForm(value: unknown): unknown {
  const convert = (value as { readonly toJSON?: unknown } | null | undefined)?.toJSON;
  return typeof convert === "function" ? convert.call(value, "") : value;
}

/** The kind of a built-in object of any realm, such as `Map`. It is `Object` for instances of other classes, and for modules. */
export function tagOf(value: unknown): string {
  const text = Object.prototype.toString.call(value);
  if (text === "[object Object]") return "Object";
  const tag = text.slice("[object ".length, -1);
  if (typeof value !== "object" || value === null || !(Symbol.toStringTag in value)) return tag;
  const isBuiltIn = Symbol.iterator in value || "then" in value || "stack" in value;
  return !isBuiltIn && Object.keys(value).length > 0 ? "Object" : tag;
}

/** Whether it shows no fields, and its class has getters or private fields. */
export function hasOnlyPrivateState(value: unknown): boolean {
  if (tagOf(value) !== "Object" || Object.keys(value as object).length > 0) return false;
  for (
    let type = Object.getPrototypeOf(value);
    type && Object.getPrototypeOf(type);
    type = Object.getPrototypeOf(type)
  ) {
    const hasGetter = Object.values(Object.getOwnPropertyDescriptors(type)).some(({ get }) => get !== undefined);
    // Only its source shows the private fields of a class, also after a compiler has replaced them.
    if (hasGetter || /this\.#|classPrivateField|__private/.test(String(type.constructor))) return true;
  }
  return false;
}

export function describePath(path: Path): string {
  return path.length === 0 ? "the value" : `the field ${JSON.stringify(path.join("."))}`;
}

function refuseLosses(given: unknown, path: (string | number)[], parents: Set<unknown>): void {
  const value = jsonForm(given);
  // An optional field may be undefined, but an item of an array would become null.
  if (value === undefined && parents.size > 0 && typeof path.at(-1) === "string") return;
  const isObject = typeof value === "object" && value !== null;
  const members = isObject ? (Array.isArray(value) ? value : Object.values(value)) : [];
  const loss = value === null && tagOf(given) === "Date" ? "an invalid Date" : lossOf(value, members, parents);
  if (loss !== undefined) {
    const hint = advice[tagOf(value)];
    throw new TypeError(`${describePath(path)} is ${loss}, which JSON cannot hold${hint ? `; ${hint}` : ""}`);
  }
  if (members.every(isKeptLeaf) && !Array.isArray(value)) return;
  const names = Array.isArray(value) ? undefined : Object.keys(value as object);
  parents.add(value);
  for (let at = 0; at < members.length; at++) {
    if (isKeptLeaf(members[at])) continue;
    path.push(names?.[at] ?? at);
    refuseLosses(members[at], path, parents);
    path.pop();
  }
  parents.delete(value);
}

function isKeptLeaf(value: unknown): boolean {
  return value === null || typeof value === "string" || typeof value === "boolean" || Number.isFinite(value);
}

function lossOf(value: unknown, members: readonly unknown[], parents: ReadonlySet<unknown>): string | undefined {
  if (isKeptLeaf(value)) return undefined;
  if (value === undefined || typeof value === "number") return String(value);
  if (typeof value !== "object") return `a ${typeof value}`;
  if (parents.has(value)) return "a circular reference";
  if (members.length === 0 && hasOnlyPrivateState(value)) {
    return `an instance of ${value?.constructor?.name} without public fields`;
  }
  const tag = tagOf(value);
  return tag === "Object" || tag === "Array" ? undefined : `${/^[AEIO]/.test(tag) ? "an" : "a"} ${tag}`;
}
