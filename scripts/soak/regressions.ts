/** `npm run soak -- regressions [--seeds N] [NAME…]`: brings past bugs back one by one; the simulator must find each. */

import { findRegressions } from "@etcd-ts/sim";

export function run(args: string[]): Promise<{ readonly passed: number; readonly failed: number }> {
  return findRegressions(args, (line) => console.log(line));
}
