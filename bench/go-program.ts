/** Builds the load generators that are written in Go. */

import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { repository } from "../harness/repository.js";

export function goProgram(name: string): string {
  return join(repository, "build", name);
}

/** Builds a directory of tests/interop/go as `goProgram(name)`. Needs Go. */
export async function buildGoProgram(name: string): Promise<void> {
  const options = { cwd: join(repository, "tests/interop/go"), env: { ...process.env, CGO_ENABLED: "0" } };
  await promisify(execFile)("go", ["build", "-mod=readonly", "-trimpath", "-o", goProgram(name), `./${name}`], options);
}
