/** Runs etcdctl in the test's process. */

import { type Io, nodeIo, run } from "@etcd-ts/ctl";

export interface Outcome {
  readonly exit: number;
  readonly out: string;
  readonly error: string;
}

export async function etcdctl(
  endpoint: string,
  words: readonly string[],
  input: string | Uint8Array = "",
  replaced: Partial<Io> = {},
): Promise<Outcome> {
  const [out, error]: [Buffer[], string[]] = [[], []];
  const exit = await run(words, {
    ...nodeIo(),
    environment: { ETCDCTL_ENDPOINTS: endpoint, ETCDCTL_COMMAND_TIMEOUT: "2m" },
    terminal: undefined,
    out: (text) => void out.push(Buffer.from(text)),
    // Whether progress is shown depends on the machine's speed.
    error: (text) => void error.push(text.replace(/^[\w ]+: \d+( of \d+)? keys\n/, "")),
    readInput: async () => Buffer.from(input),
    interruption: () => new AbortController().signal,
    ...replaced,
  });
  return { exit, out: Buffer.concat(out).toString(), error: error.join("") };
}
