/**
 * The V8 flags that the `etcd` program sets for itself. None is needed for it to work. They are set after its code is loaded,
 * because V8 rejects a code cache that was made under other flags. See docs/internals/startup.md.
 */

import { setFlagsFromString } from "node:v8";

/** That of Node 26. V8 prints an error for a flag that it does not know, and a later version may have dropped one. */
const v8MajorMax = 14;

/** Undefined for a runtime whose flags are not known. */
export const v8Major: number | undefined = knownMajor();

function knownMajor(): number | undefined {
  const major = Number.parseInt(process.versions.v8, 10);
  return process.versions["bun"] === undefined && major <= v8MajorMax ? major : undefined;
}

/** Whether the operator has given `node` a value for a flag, which then stays. */
function hasV8Flag(name: string): boolean {
  return process.execArgv.some((argument) => nameOf(argument) === name);
}

export function setV8Flags(flags: readonly string[]): void {
  if (v8Major === undefined) return;
  for (const flag of flags) if (!hasV8Flag(nameOf(flag))) setFlagsFromString(flag);
}

function nameOf(flag: string): string {
  return flag.replaceAll("_", "-").replace(/^--(no-)?|=.*$/g, "");
}
