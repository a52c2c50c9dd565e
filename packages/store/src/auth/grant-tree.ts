/**
 * Whether a range whose end lies before its key is permitted. It holds no key, yet members must agree: in a transaction
 * the result decides whether everything else is done. etcd searches a red-black tree of the granted intervals for one
 * that has `lo`, and gives up below a node that lies between `hi` and `lo`, so that the result depends on the tree's
 * shape. This is therefore the same tree: ordered by start, then end, with each interval inserted in the order of the
 * grants.
 *  Source: etcd pkg/adt/interval_tree.go (Contains); Cormen et al., Introduction to Algorithms, §13.3 (insertion).
 */

import type { Latin1Range } from "@etcd-ts/api";

type Side = "left" | "right";

interface Node {
  readonly interval: Latin1Range;
  isRed: boolean;
  left: Node | undefined;
  right: Node | undefined;
}

export class GrantTree {
  readonly #root: Node | undefined;

  /** In the order in which etcd inserts them. */
  constructor(intervals: readonly Latin1Range[]) {
    let root: Node | undefined;
    for (const interval of intervals) root = insert(root, interval);
    this.#root = root;
  }

  /** For a range with `hi` < `lo`. */
  permits(lo: string, hi: string): boolean {
    return finds(this.#root, lo, hi);
  }
}

function finds(node: Node | undefined, lo: string, hi: string): boolean {
  if (node === undefined) return false;
  const { interval } = node;
  if (lo < interval.lo) return finds(node.left, lo, hi);
  if (interval.hi === undefined || lo < interval.hi) return true;
  return interval.lo < hi && (finds(node.left, lo, hi) || finds(node.right, lo, hi));
}

/** Returns the root. */
function insert(root: Node | undefined, interval: Latin1Range): Node {
  const path: Node[] = [];
  for (let at = root; at !== undefined; at = at[sideOf(interval, at.interval)]) path.push(at);
  const node: Node = { interval, isRed: true, left: undefined, right: undefined };
  const parent = path.at(-1);
  if (parent !== undefined) parent[sideOf(interval, parent.interval)] = node;
  const top = balance(path, node) ?? root ?? node;
  top.isRed = false;
  return top;
}

function sideOf(interval: Latin1Range, other: Latin1Range): Side {
  if (interval.lo !== other.lo) return interval.lo < other.lo ? "left" : "right";
  return interval.hi !== undefined && (other.hi === undefined || interval.hi < other.hi) ? "left" : "right";
}

/** No red node may have a red child. `path` leads to `node`; returns the root if that is another one now. */
function balance(path: Node[], node: Node): Node | undefined {
  let child = node;
  for (;;) {
    const parent = path.pop();
    const grandparent = path.pop();
    if (parent === undefined || !parent.isRed || grandparent === undefined) return undefined;
    const side = grandparent.left === parent ? "left" : "right";
    const other = opposite(side);
    const uncle = grandparent[other];
    grandparent.isRed = true;
    if (uncle?.isRed) {
      parent.isRed = false;
      uncle.isRed = false;
      child = grandparent;
      continue;
    }
    if (parent[other] === child) grandparent[side] = raise(parent, other);
    const top = raise(grandparent, side);
    top.isRed = false;
    const above = path.at(-1);
    if (above === undefined) return top;
    above[above.left === grandparent ? "left" : "right"] = top;
    return undefined;
  }
}

/** Rotates the tree so that the child on `side`, which must exist, takes the place of its parent. */
function raise(parent: Node, side: Side): Node {
  const child = parent[side] as Node;
  const other = opposite(side);
  parent[side] = child[other];
  child[other] = parent;
  return child;
}

function opposite(side: Side): Side {
  return side === "left" ? "right" : "left";
}
