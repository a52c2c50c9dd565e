/** `etcdctl export`. It prints each page as it arrives, so that a prefix of any size needs little memory. */

import { isatty } from "node:tty";
import { quote } from "@etcd-ts/cli";
import type { Context } from "../context.js";
import { encodeText } from "../transfer/bytes.js";
import { prefixRange } from "../transfer/cluster.js";
import { exportKeys } from "../transfer/export-keys.js";
import { GrpcCluster } from "./grpc-cluster.js";
import { withProgress } from "./progress.js";

export async function runExport({ io, connect }: Context, prefix: string): Promise<void> {
  // A prompt on standard output would end up in the file.
  const connected = await connect((prompt) => io.readPassword(prompt, "error"));
  connected.printer.print({ simple: () => "", json: () => "" });
  const ranges = [prefixRange(encodeText(prefix))];
  const { signal } = new AbortController();
  let exported = 0;
  try {
    await withProgress(io, "Exporting", async (show) => {
      const onProgress = (count: number, total: number): void => {
        exported = count;
        // On a terminal, the progress would be drawn between the keys.
        if (!isatty(1)) show(count, total);
      };
      for await (const text of exportKeys(new GrpcCluster(connected), ranges, undefined, signal, onProgress))
        io.out(text);
    });
  } catch (error) {
    if (exported > 0)
      io.error(`The export stopped after ${exported} keys. The output is incomplete, and cannot be imported.\n`);
    throw error;
  }
  if (exported === 0) io.error(`Warning: no key has the prefix ${quote(prefix)}.\n`);
}
