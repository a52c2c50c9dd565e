/** Heavy but legitimate use by Go's client (tests/interop/go/heavyuse). */

import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { foreignPrograms, repository } from "../repository.js";

const run = promisify(execFile);
const program = join(foreignPrograms, "heavyuse");

/** Needs Go. */
export async function buildHeavyUse(): Promise<void> {
  const options = { cwd: join(repository, "tests/interop/go"), env: { ...process.env, CGO_ENABLED: "0" } };
  await run("go", ["build", "-mod=readonly", "-trimpath", "-o", program, "./heavyuse"], options);
}

/** `scenario` is its name and counts, such as "large-ranges 32 40". Resolves to its summary; rejects when a request fails. */
export async function useHeavily(endpoint: string, scenario: string): Promise<string> {
  return (await run(program, [endpoint, ...scenario.split(" ")])).stdout.trim();
}
