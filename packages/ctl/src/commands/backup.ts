/** `etcdctl backup`: into a directory, a full backup or the revisions since the last one. */

import { basename } from "node:path";
import { badArguments, ExitCode, ExitError, flag, humanBytes, ProgressBar, stringFlag } from "@etcd-ts/cli";
import type { EtcdClient } from "@etcd-ts/client";
import type { Command, Connected } from "../context.js";
import { messageOf } from "../error-text.js";
import { explainUnreachable } from "../unreachable.js";
import { groups } from "./groups.js";

export const backupCommand: Command = {
  name: "backup",
  usage: "<directory> [options]",
  short: "Backs up what has changed since the last backup in a directory",
  long: `Backs up what has changed since the last backup in a directory.

The first backup is a full one, a snapshot; those after it have only the revisions since. Each is restored to see that it
is good before it counts. "etcdutl snapshot restore <directory> --revision=N" brings any of their revisions back.`,
  examples: `  # Every hour, from a timer
  etcdctl backup /var/backups/etcd

  # A full one now; revisions of the last month are kept
  etcdctl backup /var/backups/etcd --full --retention=720h

  # Elsewhere, too
  etcdctl backup /var/backups/etcd --copy-command='aws s3 cp - "s3://backups/$ETCD_BACKUP_NAME"'`,
  group: groups.maintenance,
  flags: [
    stringFlag(
      "copy-command",
      "shell command that gets the backup on its standard input, its name in ETCD_BACKUP_NAME; if it fails, so does the backup",
    ),
    flag("full", "take a full backup in any case"),
    {
      name: "full-interval",
      type: "duration",
      default: "24h0m0s",
      help: "time after which a full backup is followed by another",
    },
    {
      name: "retention",
      type: "duration",
      default: "168h0m0s",
      help: "how far back any revision can be restored; older backups are removed. 0 keeps all",
    },
  ],
  run: async ({ args, flags, connect, io }) => {
    const [directory] = args;
    if (directory === undefined || args.length > 1) throw badArguments("backup expects one argument <directory>");
    const connected = await connect();
    const { takeBackup } = await import("@etcd-ts/backup");
    let bar: ProgressBar | undefined;
    try {
      const { file, reason, revision, removed } = await takeBackup(await oneMember(connected), directory, {
        isFull: flags.bool("full"),
        fullIntervalMs: flags.durationMs("full-interval"),
        keptMs: flags.durationMs("retention"),
        copyCommand: flags.string("copy-command"),
        onProgress: (size, total) => {
          bar ??= new ProgressBar(io.terminal, { total, unit: "bytes" });
          bar.show(size);
        },
      });
      bar?.end();
      if (file === undefined) io.out(`Nothing has changed since revision ${revision}\n`);
      else {
        const what =
          reason === undefined ? `Revisions ${file.first} to ${file.last}` : `All up to revision ${file.last}`;
        io.out(
          `${what} saved as ${basename(file.path)} (${humanBytes(file.sizeBytes)}), restored and found to be alike\n`,
        );
        if (reason !== undefined) io.out(`A full backup: ${reason}\n`);
      }
      if (removed > 0) io.out(`Removed what was no longer to be kept: ${removed} full backups with their changes\n`);
    } catch (error) {
      explainUnreachable(error, connected.endpoints, io);
      throw new ExitError(ExitCode.error, messageOf(error));
    }
  },
};

/** The first of the endpoints that answers. Rejects when none does in time: a backup itself may take as long as it likes. */
async function oneMember({ client, clientOf, endpoints, timed }: Connected): Promise<EtcdClient> {
  const answers = endpoints.map(async (endpoint) => {
    const one = clientOf(endpoint);
    await one.maintenance.status(timed);
    return one;
  });
  return Promise.any(answers).catch(async () => {
    await client.maintenance.status(timed);
    return client;
  });
}
