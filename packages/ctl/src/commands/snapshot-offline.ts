/**
 * `snapshot restore` and `snapshot status`, which etcdctl had until etcd 3.5 and which many scripts still call. They run
 * etcdutl, so that this program needs no storage engine.
 */

import { existsSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { descriptorOf, ExitError, type FlagSpec, flag, stringFlag } from "@etcd-ts/cli";
import type { Command } from "../context.js";

/** Only those that are set are passed on, so the defaults are etcdutl's. */
const restoreFlags: readonly FlagSpec[] = [
  stringFlag("data-dir", "Path to the output data directory"),
  stringFlag("wal-dir", "Path to the WAL directory (use --data-dir if none given)"),
  stringFlag("name", "Human-readable name for this member"),
  stringFlag("initial-cluster", "Initial cluster configuration for restore bootstrap"),
  stringFlag("initial-cluster-token", "Initial cluster token for the etcd cluster during restore bootstrap"),
  stringFlag("initial-advertise-peer-urls", "List of this member's peer URLs to advertise to the rest of the cluster"),
  stringFlag("initial-memory-map-size", "Initial memory map size of the database in bytes"),
  stringFlag("bump-revision", "How much to increase the latest revision after restore"),
  flag("mark-compacted", "Mark the latest revision after restore as the point of scheduled compaction"),
  flag("skip-hash-check", "Ignore snapshot integrity hash value (required if copied from data directory)"),
];

export const offlineSnapshotCommands: readonly Command[] = [
  viaEtcdutl("restore", "Restores an etcd member snapshot to an etcd directory", restoreFlags),
  viaEtcdutl("status", "Gets backend snapshot status of a given file", []),
];

function viaEtcdutl(name: string, short: string, ownFlags: readonly FlagSpec[]): Command {
  return {
    name,
    usage: "<filename>",
    short: `${short} (runs etcdutl)`,
    flags: ownFlags,
    run: async ({ args, flags, io }) => {
      const passed = [...ownFlags, stringFlag("write-out", "")]
        .filter((spec) => flags.has(spec.name))
        .map((spec) => `--${spec.name}=${spec.type === "bool" ? flags.bool(spec.name) : flags.string(spec.name)}`);
      const command = [...etcdutl(), "snapshot", name, ...passed, "--", ...args];
      const descriptors = args.filter((arg) => existsSync(arg)).flatMap((arg) => descriptorOf(arg) ?? []);
      const failure = await io.execute(command, {}, undefined, descriptors);
      if (failure === undefined) return;
      // When etcdutl has run, it has printed its own error.
      const hasRun = failure.text.startsWith("exit status");
      throw new ExitError(failure.exitCode, hasRun ? "" : `snapshot ${name} needs etcdutl: ${failure.text}`);
    },
  };
}

/** The one that was installed with this program, or else the one on the PATH. */
function etcdutl(): readonly string[] {
  const [, script = ""] = process.argv;
  const beside = existsSync(script) ? join(dirname(realpathSync(script)), "etcdutl") : "";
  return existsSync(beside) ? [process.execPath, beside] : ["etcdutl"];
}
