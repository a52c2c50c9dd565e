/** Checks an import inside the server against the order of its directories. */

import { serverOrder, storageOrder } from "./zones.js";

/** Returns why the file `path` must not import the file `target`, or undefined if it may. */
export function orderFault(path: string, target: string): string | undefined {
  const [from = "", fromInner = ""] = path.split("/").slice(3);
  const [to = "", toInner = ""] = target.split("/").slice(3);
  if (from !== to) return faultIn(serverOrder, { from, to });
  if (from !== "storage" || isFile(fromInner) || isFile(toInner)) return undefined;
  return faultIn(storageOrder, { from: fromInner, to: toInner });
}

function faultIn(order: readonly string[], { from, to }: { from: string; to: string }): string | undefined {
  const unlisted = [from, to].find((name) => !isFile(name) && !order.includes(name));
  if (unlisted !== undefined) return `give ${unlisted}/ a place in the order in scripts/check-imports/zones.ts`;
  // A file that is not listed has the index -1, so it comes before every directory.
  if (order.indexOf(to) <= order.indexOf(from)) return undefined;
  return `${from} must not import ${to}, which comes later; move what it needs, or declare an interface here`;
}

function isFile(name: string): boolean {
  return name.endsWith(".ts");
}
