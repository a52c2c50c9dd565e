/** `etcdctl backup restore`: the keys under a prefix, from a directory of backups back into the running cluster. */

import type { FoundRestorePoint, KeyAction, PrefixPlan } from "@etcd-ts/backup";
import { badArguments, ExitCode, ExitError, flag, intFlag, parsePastTime, quote, stringFlag } from "@etcd-ts/cli";
import { argumentBytes } from "../arguments.js";
import type { Command, Context } from "../context.js";
import { messageOf } from "../error-text.js";
import { explainUnreachable } from "../unreachable.js";
import { identityFlag, withRepository } from "./backup-store.js";

export const backupRestoreCommand: Command = {
  name: "restore",
  needsWholeName: true,
  usage: "<directory> --prefix=<prefix> [options]",
  short: "Writes the keys under a prefix back into the running cluster, after a preview",
  long: `Writes the keys under a prefix back into the running cluster, after a preview.

Without --apply it only shows what it would do. Missing keys are created and changed ones overwritten, with new revisions
and in several transactions. A key whose lease has ended is skipped. To restore a whole cluster, use "etcdutl snapshot restore".`,
  examples: `  # What was deleted under /config/ in the last quarter of an hour?
  etcdctl backup restore /var/backups/etcd --prefix=/config/ --time=-15m

  # Bring it back, from the revision that the preview has named
  etcdctl backup restore /var/backups/etcd --prefix=/config/ --revision=1234 --apply`,
  flags: [
    flag("apply", "write the keys; without it nothing is changed"),
    flag("delete", "also delete the keys under the prefix that the backup does not have"),
    stringFlag("history", "which history, if the directory has several"),
    identityFlag,
    stringFlag("prefix", "the keys to restore; empty for all", "", { required: true }),
    intFlag("revision", "the revision to restore; 0 is the last one"),
    stringFlag("time", "the time to restore, such as 2026-12-24T09:30:00Z or -15m"),
  ],
  run: restorePrefix,
};

/** Keys that are listed for each action. */
const listedMax = 20;

const actionTexts: Readonly<Record<KeyAction, string>> = {
  create: "to create",
  overwrite: "to overwrite",
  delete: "to delete",
  keep: "to keep, although the backup does not have them (see --delete)",
  skip: "to skip, because their leases have ended",
};

async function restorePrefix({ args, flags, connect, io }: Context): Promise<void> {
  const [directory] = args;
  if (directory === undefined || args.length > 1) throw badArguments("backup restore expects one argument <directory>");
  const time = flags.has("time") ? parsePastTime(flags.string("time"), Date.now()) : undefined;
  const { client, endpoints, timed } = await connect();
  const { applyPrefixRestore, findRestorePoint, planPrefixRestore } = await import("@etcd-ts/backup");
  try {
    const history = flags.string("history") || undefined;
    await withRepository(directory, { identityFile: flags.string("identity-file") }, async (backups) => {
      const point = await findRestorePoint(backups, flags.number("revision") || undefined, { history, time });
      const options = { ...timed, deletesOthers: flags.bool("delete") };
      const plan = await planPrefixRestore(client, point, argumentBytes(flags.string("prefix")), options);
      io.out(planText(point, plan));
      for (const warning of point.keyWarnings ?? []) io.out(`Warning: ${warning}\n`);
      if (flags.bool("apply")) io.out(`Restored: ${await applyPrefixRestore(client, plan, timed)} keys changed\n`);
      else io.out(`Nothing was changed. To do this, run the command with --revision=${point.revision} --apply\n`);
    });
  } catch (error) {
    explainUnreachable(error, endpoints, io);
    throw new ExitError(ExitCode.error, messageOf(error));
  }
}

function planText({ revision, history, takenAt, stateTime }: FoundRestorePoint, plan: PrefixPlan): string {
  const source = `cluster ${history.clusterId?.toString(16) ?? "unknown"}, history ${history.id}`;
  const when = `${stateTime === undefined ? "backed up at" : "as it was at"} ${(stateTime ?? takenAt).toISOString()}`;
  const lines = [`From revision ${revision} of ${source}, ${when}, into cluster ${plan.clusterId.toString(16)}`];
  for (const [action, text] of Object.entries(actionTexts)) {
    const keys = plan.keys.filter((planned) => planned.action === action);
    if (keys.length === 0) continue;
    lines.push(`Keys ${text}: ${keys.length}`, ...keys.slice(0, listedMax).map(({ key }) => `  ${quote(key)}`));
    if (keys.length > listedMax) lines.push(`  and ${keys.length - listedMax} more`);
  }
  return `${lines.join("\n")}\nKeys that are as in the backup: ${plan.unchangedCount}\n`;
}
