/** Finds the output that a setting names. */

import { resolve } from "node:path";
import type { LogRotation } from "../../config/log-settings.js";
import type { Output } from "./output.js";
import { type StreamName, streamOutput } from "./stream-output.js";
import { ThreadOutput } from "./thread-output.js";

/** These paths cannot be opened when the stream is a socket, as it is under systemd. */
const streamNames: ReadonlyMap<string, StreamName> = new Map([
  ["stderr", "stderr"],
  ["/dev/stderr", "stderr"],
  ["/dev/stdout", "stdout"],
]);

/** `name` is `stderr` or a path. Throws when the path is wrong. */
export function openOutput(name: string, rotation?: LogRotation): Output {
  const stream = streamNames.get(name);
  if (stream !== undefined) return streamOutput(stream);
  const output = new ThreadOutput({ kind: "file", path: resolve(name), rotation });
  output.waitUntilOpen();
  return output;
}

/** As in etcd, the lines that the journal refuses go to `fallback`. */
export function openJournal(path: string, fallback: Output): Output {
  const journal = new ThreadOutput({ kind: "journal", path });
  return {
    send: ({ bytes, done }) =>
      journal.send({ bytes, done: (outcome) => (outcome.error ? fallback.send({ bytes, done }) : done(outcome)) }),
    poll: () => {
      journal.poll();
      fallback.poll();
    },
    close: () => journal.close(),
  };
}
