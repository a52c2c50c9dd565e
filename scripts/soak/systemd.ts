/**
 * Runs the recipes of docs/operations as they stand under a real systemd, each in a fresh machine made of namespaces.
 * Needs root, Debian's systemd and Go etcd (tests/interop/build.sh).
 *
 *   npm run soak -- systemd [--only NAME] [--from UNPACKED_ARCHIVE]
 */

import { readFileSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { runUnderSystemd } from "../../harness/operate/systemd-machine.js";
import { foreignPrograms, repository } from "../../harness/repository.js";
import type { SoakResult } from "../soak.js";

function page(name: string): string {
  const text = readFileSync(join(repository, "docs/operations", name), "utf8");
  return [...text.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, block]) => block).join("\n");
}

/** A restore that left the old data in place would still serve: a key from after the snapshot tells the two apart. */
const restoring = (): string =>
  `${page("backup.md")}
${page("restore.md")
  .replace(/^etcdutl snapshot status/m, "etcdctl put later yes\n$&")
  .replace(/(snapshot restore \S*)last\.db/, "$1backup.db")}
  test "$(etcdctl get greeting --print-value-only)" = hello
  test -z "$(etcdctl get later)"`;

const writableDirectories = `
  printf '%s\\n' ETCD_AUDIT_LOG=/var/log/etcd/audit.log ETCD_LOG_OUTPUTS=/var/log/etcd/etcd.log >>/etc/default/etcd
  echo ETCD_BACKUP_DIR=/var/lib/etcd-backups >>/etc/default/etcd
  systemctl restart etcd
  etcdctl put audited yes
  timeout 60 sh -c 'until ls /var/lib/etcd-backups/*full*; do sleep 0.2; done'
  systemctl stop etcd
  grep audited /var/log/etcd/audit.log
  grep "ready to serve" /var/log/etcd/etcd.log`;

/** Without the native module, systemd hears of readiness from `systemd-notify`. */
const withoutNotifyModule = `
  for module in $(find /opt/etcd-ts/ -name '*unix-socket*.node'); do mount --bind /dev/null "$module"; done
  timeout 60 systemctl restart etcd
  systemctl is-active etcd`;

/** What follows install.md, by name. */
const recipes: Readonly<Record<string, () => string>> = {
  restore: restoring,
  backup: () => `${page("backup.md")}\n${page("restore.md")}`,
  space: () => page("space.md"),
  move: () => page("move.md").replaceAll("/usr/bin/etcd", "/opt/go-etcd"),
  certificates: () => page("certificates.md"),
  directories: () => writableDirectories,
  notify: () => withoutNotifyModule,
};

export async function run(args: string[]): Promise<SoakResult> {
  const { values } = parseArgs({ args, options: { only: { type: "string" }, from: { type: "string" } } });
  const mounts = {
    "/opt/etcd-ts": realpathSync(values.from ?? repository),
    "/opt/go-etcd": realpathSync(join(foreignPrograms, "server")),
  };
  const totals = { passed: 0, failed: 0 };
  for (const [name, recipe] of Object.entries(recipes)) {
    if (values.only !== undefined && !values.only.split(",").includes(name)) continue;
    const failure = await runUnderSystemd({ mounts, script: `${page("install.md")}\n${recipe()}` });
    console.log(`${name}: ${failure ?? "ok"}`);
    totals[failure === undefined ? "passed" : "failed"]++;
  }
  return totals;
}
