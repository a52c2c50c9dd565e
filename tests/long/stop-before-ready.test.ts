/** A member that is stopped before its first commit has its members only in the log. */

import { afterEach, expect, test } from "vitest";
import { Program, removeAll } from "../../harness/operate/program.js";
import { etcdutl } from "../../harness/programs/tools.js";

afterEach(removeAll);

test.each([
  ["SIGTERM", ["defrag"]],
  ["SIGKILL", ["migrate", "--target-version", "3.6"]],
] as const)(
  "after %s before a founder was ever ready, etcdutl %s works, and the cluster forms",
  async (signal, command) => {
    const [first, second] = [await Program.place("ours", "m0"), await Program.place("ours", "m1")];
    const flags = { "initial-cluster": `m0=${first.peerUrl},m1=${second.peerUrl}` };
    // Without a quorum it cannot become ready, and with this interval it commits nothing.
    expect(await first.start({ ...flags, "backend-batch-interval": "1h" }).says("is starting a new election")).toBe(
      true,
    );
    await first.stop(signal);
    const { status, output } = etcdutl(...command, "--data-dir", first.dataDirectory);
    expect(status, output).toBe(0);
    expect(await Promise.all([first, second].map((member) => member.start(flags).ready()))).toEqual([true, true]);
  },
  240_000,
);
