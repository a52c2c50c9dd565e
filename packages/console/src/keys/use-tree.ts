/** A tree that keeps up with the cluster while somebody looks at it. */

import { useEffect, useMemo, useState } from "preact/hooks";
import { useConsole } from "../context.js";
import { KeyTree, type TreeOptions } from "./key-tree.js";

/** Between two looks at what is open. */
const pauseMsMin = 1500;
/** A request that waits through an outage takes long, which says nothing about the cost of the next one. */
const pauseMsMax = 10_000;
/** Of all time, at most one part in so many is spent on asking again: a large or busy cluster is asked less often. */
const share = 20;

export function useTree({ prefix, ranges, separator, revision }: TreeOptions): KeyTree {
  const { api } = useConsole();
  const identity = JSON.stringify([prefix, ranges, separator, revision]);
  const tree = useMemo(
    () => new KeyTree((query) => api.range(query), { prefix, ranges, separator, revision }),
    [api, identity],
  );
  useRedrawnBy(tree);
  useEffect(() => {
    if (revision !== undefined) return undefined;
    return keepFresh(tree, api.position);
  }, [tree]);
  return tree;
}

export function refreshPauseMs(refreshMs: number): number {
  return Math.min(pauseMsMax, Math.max(pauseMsMin, refreshMs * share));
}

function useRedrawnBy({ changes }: KeyTree): void {
  const [, redraw] = useState(0);
  useEffect(() => {
    let frame = 0;
    const end = changes.subscribe(() => {
      cancelAnimationFrame(frame);
      frame = requestAnimationFrame(() => redraw((before) => before + 1));
    });
    return () => {
      cancelAnimationFrame(frame);
      end();
    };
  }, [changes]);
}

/**
 * Asks again when the cluster's revision shows that something was written, and when no member could respond. Returns
 * how to end it.
 */
function keepFresh(
  tree: KeyTree,
  position: { readonly value: { readonly revision: number } | undefined; subscribe(listener: () => void): () => void },
): () => void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  let earliest = 0;
  let hasEnded = false;
  const refresh = async (): Promise<void> => {
    timer = undefined;
    const began = performance.now();
    if (!document.hidden) await tree.refresh();
    const ended = performance.now();
    earliest = ended + refreshPauseMs(ended - began);
    plan();
  };
  const plan = (): void => {
    const isBehind = (position.value?.revision ?? 0) > tree.revision;
    if (!(isBehind || tree.isIncomplete) || timer !== undefined || hasEnded) return;
    timer = setTimeout(() => void refresh(), Math.max(100, earliest - performance.now()));
  };
  const ends = [position.subscribe(plan), tree.changes.subscribe(plan)];
  return () => {
    hasEnded = true;
    clearTimeout(timer);
    for (const end of ends) end();
  };
}
