/** Keeps the callback of `update` from building its result from a promise instead of the value that the promise gives. */

import { types } from "node:util";

/** Returns any other value as it is. A promise can be awaited as usual, but throws when it is used as an object or a number. */
export function guardPromise<T>(value: T, key: string): T {
  if (!types.isPromise(value)) return value;
  const refuse = (): never => {
    throw new TypeError(`the value of ${JSON.stringify(key)} is a promise, so the callback of update must await it`);
  };
  return new Proxy(value, {
    get(promise, name): unknown {
      const isOfValue = typeof name === "string" || name === Symbol.toPrimitive || name === Symbol.iterator;
      if (isOfValue && !(name in promise)) refuse();
      const property: unknown = Reflect.get(promise, name);
      return typeof property === "function" && name !== "constructor" ? property.bind(promise) : property;
    },
    has: (promise, name) => name in promise || refuse(),
    ownKeys: refuse,
    set: refuse,
    deleteProperty: refuse,
  });
}
