import { open, rename, rm, stat } from "node:fs/promises";
import { receiveSnapshot } from "@etcd-ts/backup/receive-snapshot";
import type { OutputStream, Terminal } from "@etcd-ts/cli";
import { badArguments, ExitCode, ExitError, fileErrorText, ProgressBar } from "@etcd-ts/cli";
import type { EtcdClient } from "@etcd-ts/client";
import type { Command } from "../context.js";
import { messageOf } from "../error-text.js";
import { explainUnreachable } from "../unreachable.js";
import { groups } from "./groups.js";
import { offlineSnapshotCommands } from "./snapshot-offline.js";

const examples = `  # Save a snapshot of the local member to a file
  etcdctl snapshot save backup.db

  # Save a snapshot of another member (give exactly one endpoint)
  etcdctl --endpoints=https://10.0.0.1:2379 --cacert=ca.crt snapshot save backup.db

  # Write it to standard output
  etcdctl snapshot save - | gzip > backup.db.gz

  # Time out after a minute
  etcdctl --command-timeout=1m snapshot save backup.db`;

export const snapshotCommand: Command = {
  name: "snapshot",
  short: "Manages etcd node snapshots",
  examples,
  group: groups.maintenance,
  commands: [
    ...offlineSnapshotCommands,
    {
      name: "save",
      usage: "<filename>",
      short: "Stores an etcd node backend snapshot to a given file",
      examples,
      run: async ({ args, flags, connect, io }) => {
        const [path] = args;
        if (path === undefined || args.length > 1) throw badArguments("snapshot save expects one argument <filename>");
        const output = await io.openOutput(path);
        const print = output === undefined ? io.out : io.error;
        const { clientOf, endpoints } = await connect(output && ((prompt) => io.readPassword(prompt, "error")));
        if (endpoints.length !== 1) {
          const message = `snapshot must be requested to one selected node, not multiple [${endpoints.join(" ")}]`;
          throw new ExitError(ExitCode.interrupted, message);
        }
        const timeoutMs = flags.has("command-timeout") ? flags.durationMs("command-timeout") : undefined;
        try {
          const [client, options] = [clientOf(...endpoints), { timeoutMs, terminal: io.terminal }];
          const version = await (output
            ? streamSnapshot(client, output, options)
            : saveSnapshot(client, path, options));
          print(output ? `Snapshot written to ${output.name}\n` : `Snapshot saved at ${path}\n`);
          if (version !== "") print(`Server version ${version}\n`);
        } catch (error) {
          explainUnreachable(error, endpoints, io);
          throw new ExitError(ExitCode.interrupted, messageOf(error));
        }
      },
    },
  ],
};

interface SaveOptions {
  readonly timeoutMs: number | undefined;
  readonly terminal: Terminal | undefined;
}

/** Writes beside the target, checks, and renames: a file with the target's name is whole. */
async function saveSnapshot(client: EtcdClient, path: string, options: SaveOptions): Promise<string> {
  const part = `${path}.part`;
  // Known before gigabytes have come; in the words that Go's tool has for it afterwards.
  if ((await stat(path).catch(() => undefined))?.isDirectory() === true) {
    throw new Error(`could not rename ${part} to ${path} (rename ${part} ${path}: file exists)`);
  }
  const file = await open(part, "w", 0o600).catch((error: unknown) => {
    throw new Error(`could not open ${part} (${fileErrorText(error, part)})`);
  });
  try {
    const version = await receive(client, file, options);
    await file.sync();
    await file.close();
    await rename(part, path);
    return version;
  } finally {
    await file.close();
    await rm(part, { force: true });
  }
}

/** What was written cannot be taken back, so after a failure the reader has a snapshot without a valid checksum. */
async function streamSnapshot(client: EtcdClient, output: OutputStream, options: SaveOptions): Promise<string> {
  const version = await receive(client, { appendFile: output.write }, options);
  output.end();
  return version;
}

interface File {
  appendFile(bytes: Uint8Array): Promise<void>;
}

async function receive(client: EtcdClient, file: File, { timeoutMs, terminal }: SaveOptions): Promise<string> {
  let bar: ProgressBar | undefined;
  const onProgress = (size: number, total: number): void => {
    bar ??= new ProgressBar(terminal, { total, unit: "bytes" });
    bar.show(size);
  };
  const version = await receiveSnapshot(client, file, { timeoutMs, onProgress });
  bar?.end();
  return version;
}
