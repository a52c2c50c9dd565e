/** Finds the flock(2) that Go etcd holds on its database. Our locks are of another kind, and do not conflict with it. */

import { existsSync, readFileSync, statSync } from "node:fs";
import type { ToolEnv } from "../tool-env.js";

/** Linux lists only the locks of processes in this PID namespace. Source: proc_locks(5), makedev(3). */
export const hasFlock: ToolEnv["hasFlock"] = (path) => {
  if (!existsSync("/proc/locks")) return false;
  const { dev, ino } = statSync(path, { bigint: true });
  const numbers = [(dev >> 8n) & 0xfffn, (dev & 0xffn) | ((dev >> 12n) & 0xfff00n)];
  const device = numbers.map((number) => number.toString(16).padStart(2, "0")).join(":");
  return new RegExp(`FLOCK .* WRITE .* ${device}:${ino} `).test(readFileSync("/proc/locks", "latin1"));
};
