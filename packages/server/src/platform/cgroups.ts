/**
 * Finds the control groups whose limits apply to this process: its own, and those above it.
 *
 * Source: Linux proc_pid_mountinfo(5); cgroups(7).
 */

import { readFileSync } from "node:fs";

export interface Cgroup {
  readonly directory: string;
  readonly isV1: boolean;
}

/** The groups that are visible for a controller. `root` is put before every path. */
export function cgroupsOf(controller: "memory" | "cpu", root: string): readonly Cgroup[] {
  const groups = linesOf(`${root}/proc/self/cgroup`).map((line) => /^\d+:([^:]*):(.*)$/.exec(line) ?? []);
  const pathV1 = groups.find(([, controllers]) => controllers?.split(",").includes(controller))?.[2];
  const pathV2 = groups.find(([, controllers]) => controllers === "")?.[2];
  return linesOf(`${root}/proc/self/mountinfo`).flatMap((line) => {
    const [, top = "", point = "", type, options = ""] =
      /^\S+ \S+ \S+ (\S+) (\S+) .* - (\S+) \S* (\S+)$/.exec(line) ?? [];
    const isV1 = type === "cgroup" && options.split(",").includes(controller);
    const path = isV1 ? pathV1 : type === "cgroup2" ? pathV2 : undefined;
    if (path === undefined) return [];
    return visibleGroups(root + unescaped(point), unescaped(top), path).map((directory) => ({ directory, isV1 }));
  });
}

/** The directories of the group `path` and of its ancestors, in a mount at `point` that shows the group `top`. */
function visibleGroups(point: string, top: string, path: string): readonly string[] {
  const namesOf = (text: string): string[] => text.split("/").filter((name) => name !== "");
  const above = namesOf(top);
  const names = namesOf(path);
  // The mount shows another part of the hierarchy, whose limits are not this process's.
  if (above.some((name, i) => name !== names[i]) || names.includes("..", above.length)) return [];
  const below = names.slice(above.length);
  return [point, ...below.map((_, i) => [point, ...below.slice(0, i + 1)].join("/"))];
}

/** mountinfo writes blanks and backslashes in octal. */
function unescaped(path: string): string {
  return path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}

/** None when the file is missing or unreadable, as on other systems and at the top of a hierarchy. */
export function linesOf(path: string): readonly string[] {
  try {
    return readFileSync(path, "utf8").split("\n");
  } catch {
    return [];
  }
}
