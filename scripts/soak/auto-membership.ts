/** `npm run soak -- auto-membership [--seeds N] [--seed FIRST]`: the simulator with `--join`, once in each of its forms. */

import type { SoakResult } from "../soak.js";
import { run as simulate } from "./sim.js";

export async function run(args: string[]): Promise<SoakResult> {
  const sum = { passed: 0, failed: 0 };
  for (const join of ["domain", "urls"]) {
    const { passed, failed } = await simulate([...args, "--overrides", JSON.stringify({ join })]);
    sum.passed += passed;
    sum.failed += failed;
  }
  return sum;
}
