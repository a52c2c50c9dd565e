/**
 * A V8 flag that the `etcd` program sets first. V8 counts buffers against the limit of its heap, but derives that limit
 * from the heap's own growth, which is slow in a member. It then marks the whole heap after every few megabytes of values.
 * docs/internals/startup.md says how to compare.
 */

import { setFlagsFromString } from "node:v8";

const flag = "heap-growing-percent";
/** The heap may grow to four times its live size, which is the largest factor that V8 chooses by itself. */
const growthPercent = 300;
/** With less memory the collections are worth their time. */
const memoryBytesMin = 2 ** 30;
/** That of Node 20. No gain has been measured with later versions. */
const v8MajorMax = 11;

export interface Runtime {
  readonly versions: Readonly<Record<string, string | undefined>>;
  readonly execArgv: readonly string[];
}

/** The flag for a member with this memory limit; undefined if V8 should decide, or the operator has. */
export function heapGrowthFlag(memoryBytes: number, { versions, execArgv }: Runtime): string | undefined {
  const isKnown = versions["bun"] === undefined && Number.parseInt(versions["v8"] ?? "", 10) <= v8MajorMax;
  const isGiven = execArgv.some((argument) => argument.replaceAll("_", "-").startsWith(`--${flag}`));
  return isKnown && !isGiven && memoryBytes >= memoryBytesMin ? `--${flag}=${growthPercent}` : undefined;
}

/** To be called once, after the program's code is loaded: V8 rejects a code cache that was made under other flags. */
export function setHeapGrowth(memoryBytes: number): void {
  const setting = heapGrowthFlag(memoryBytes, process);
  if (setting !== undefined) setFlagsFromString(setting);
}
