import { useEffect, useState } from "preact/hooks";
import { useConsole } from "../context.js";

const intervalMs = 3000;

/**
 * The cluster's revision, for reading something again after writes. It changes at most every few seconds, and only while
 * `isActive` and the tab is visible.
 */
export function useThrottledRevision(isActive: boolean): number {
  const { position } = useConsole().api;
  const [revision, setRevision] = useState(position.value?.revision ?? 0);
  useEffect(() => {
    if (!isActive) return undefined;
    const timer = setInterval(() => document.hidden || setRevision(position.value?.revision ?? 0), intervalMs);
    return () => clearInterval(timer);
  }, [position, isActive]);
  return revision;
}
