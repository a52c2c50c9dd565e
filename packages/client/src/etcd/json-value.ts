/** Writes values as JSON, and refuses those that `JSON.stringify` would silently change. */

/** The way to a part of a value. */
export type Path = readonly (string | number)[];

const advice: Readonly<Record<string, string>> = {
  Map: "write Object.fromEntries(map)",
  Set: "write [...set]",
  Promise: "await it first",
};

/** Throws a TypeError that names the part that JSON cannot hold. `path` leads to `value`. */
export function toJson(value: unknown, path: Path = []): string {
  refuseLosses(value, [...path], new Set());
  return JSON.stringify(value);
}

/** What `JSON.stringify` writes in place of the value. */
export function jsonForm(value: unknown): unknown {
  const convert = (value as { readonly toJSON?: unknown } | null | undefined)?.toJSON;
  return typeof convert === "function" ? convert.call(value, "") : value;
}

/** The kind of a built-in object of any realm, such as `Map`. It is `Object` for instances of other classes, and for modules. */
export function tagOf(value: unknown): string {
  const tag = Object.prototype.toString.call(value).slice("[object ".length, -1);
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
  const loss = tagOf(given) === "Date" && value === null ? "an invalid Date" : lossOf(value, parents);
  if (loss !== undefined) {
    const hint = advice[tagOf(value)];
    throw new TypeError(`${describePath(path)} is ${loss}, which JSON cannot hold${hint ? `; ${hint}` : ""}`);
  }
  if (typeof value !== "object" || value === null) return;
  parents.add(value);
  for (const [key, item] of Array.isArray(value) ? value.entries() : Object.entries(value)) {
    // An optional field may be undefined, but an item of an array would become null.
    if (typeof key === "string" && jsonForm(item) === undefined) continue;
    path.push(key);
    refuseLosses(item, path, parents);
    path.pop();
  }
  parents.delete(value);
}

function lossOf(value: unknown, parents: ReadonlySet<unknown>): string | undefined {
  if (value === null || typeof value === "string" || typeof value === "boolean") return undefined;
  if (value === undefined) return "undefined";
  if (typeof value === "number") return Number.isFinite(value) ? undefined : String(value);
  if (typeof value !== "object") return `a ${typeof value}`;
  if (parents.has(value)) return "a circular reference";
  if (hasOnlyPrivateState(value)) return `an instance of ${value.constructor?.name} without public fields`;
  const tag = tagOf(value);
  return tag === "Object" || tag === "Array" ? undefined : `${/^[AEIO]/.test(tag) ? "an" : "a"} ${tag}`;
}
