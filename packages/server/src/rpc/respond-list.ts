/**
 * Responds with a long list, gathered and encoded in slices. The list must be the last field of the response, so that
 * messages with a part of it each, laid end to end, are the message with all of it.
 */

import type { ServerCall } from "@etcd-ts/grpc";
import type { Budget, Task } from "@etcd-ts/store";
import { type Deferrer, runSlices, unitSlices } from "../scheduler/slices.js";

/** Items of one part: less than a millisecond of work. */
const partItems = 1024;

export interface ListResponse<Item> {
  /** The encoded response without the list. */
  readonly head: Uint8Array;
  /** The items, or a function that gathers them in slices. */
  readonly items: readonly Item[] | ((budget: Budget) => Task<readonly Item[]>);
  /** Encodes a response with some of the items and nothing else. */
  readonly partOf: (items: readonly Item[]) => Uint8Array;
}

export function respondList<Item>(loop: Deferrer, call: ServerCall, list: ListResponse<Item>): void {
  const encode = unitSlices((budget) => encodeTask(list, budget));
  call.onCancel(runSlices(loop, encode, (pieces) => call.respondPieces(pieces)));
}

function* encodeTask<Item>({ head, items, partOf }: ListResponse<Item>, budget: Budget): Task<Uint8Array[]> {
  const list = typeof items === "function" ? yield* items(budget) : items;
  const pieces = [head];
  for (let from = 0; from < list.length; from += partItems) {
    const part = list.slice(from, from + partItems);
    pieces.push(partOf(part));
    budget.left -= part.length;
    if (budget.spent) yield;
  }
  return pieces;
}
