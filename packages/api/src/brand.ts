/**
 * Makes `instanceof` hold across copies of a package. The server's package bundles its own copy of the client, so a program
 * that installs both has two classes for each error.
 */

/** Instances of every class that is branded with this name pass `instanceof` for `type`. Subclasses are not affected. */
export function brand(type: { readonly prototype: object }, name: string): void {
  const mark = Symbol.for(`etcd-ts.${name}`);
  Object.defineProperty(type.prototype, mark, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === "object" && value !== null && mark in value;
    },
  });
}
