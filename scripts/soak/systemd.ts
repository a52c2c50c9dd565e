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

/** A slow disk makes doctor warn too, so only its findings about members count. */
const doctorOfMembers = `test -z "$(etcdctl doctor | grep ' members: ')"`;

function blocks(name: string): string[] {
  const text = readFileSync(join(repository, "docs/operations", name), "utf8");
  return [...text.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, block = ""]) =>
    block.replace(/^etcdctl doctor$/m, () => doctorOfMembers),
  );
}

const page = (name: string): string => blocks(name).join("\n");

/** The commands for one machine, for a member that has its own unit, files and loopback address. */
function onMember(n: number, commands: string): string {
  return (
    commands
      .replace(/127\.0\.0\.1|(?<=address=|https:\/\/)10\.0\.0\.1/g, `127.0.0.${n}`)
      .replace(/\bm1\b/g, `m${n}`)
      .replace(/(default\/|system\/|restart |--now )etcd\b/g, `$&${n}`)
      // One script starts all founders, so it must not wait for the first.
      .replace("enable --now", "$& --no-block")
      .replaceAll("/etc/etcd/tls", `$&${n}`)
      .replace("etcd.env >>", `etcd.env | sed s,/tls/,/tls${n}/, >>`)
  );
}

const onEachMember = (commands = ""): string => [1, 2, 3].map((n) => onMember(n, commands)).join("\n");

function clusterOfThree(): string {
  const [token, readToken, start, check] = blocks("cluster.md");
  return `systemctl stop etcd
  for n in 1 2 3; do
    sed -E "s,(lib/|default/|StateDirectory=|LogsDirectory=)etcd.*,\\1etcd$n," /opt/etcd-ts/deploy/etcd.service >/etc/systemd/system/etcd$n.service
  done
${token}
${[readToken, start].map(onEachMember).join("\n")}
  systemctl start etcd1 etcd2 etcd3
${check}`.replaceAll("10.0.0.", "127.0.0.");
}

const securedMember = (): string =>
  page("security.md")
    .replace(/ m2=.*/, "")
    .replaceAll("10.0.0.1", "127.0.0.1");

/** Forms a cluster of three, secures it while it runs, and replaces a member under the new settings. */
function securedCluster(): string {
  const [authorities = "", ...steps] = blocks("security.md");
  return `${clusterOfThree()}
${authorities.replaceAll("10.0.0.", "127.0.0.")}
${steps.slice(0, -1).map(onEachMember).join("\n")}
${steps.at(-1)}
  systemctl stop etcd3
  mv /var/lib/private/etcd3 /var/lib/private/etcd3.old
  systemctl start etcd3
  until test "$(etcdctl member list | grep --count 'started, m., https://.*false$')" = 3; do sleep 1; done
  test "$(etcdctl get greeting --print-value-only)" = hello`;
}

/** The certificates of m2 and m3 are for other addresses. The page's check must notice that after m1. */
function wrongPeerCertificates(): string {
  const [authorities = "", keys, clientPort, peerPort = ""] = blocks("security.md");
  return `${clusterOfThree()}
${authorities.replace("10.0.0.1", "127.0.0.1")}
${[keys, clientPort].map(onEachMember).join("\n")}
${onMember(1, peerPort)
  .replace("etcdctl.sh", "$&; ETCDCTL_ENDPOINTS=https://127.0.0.1:2379")
  .replace(doctorOfMembers, () => `if ${doctorOfMembers}; then exit 1; fi`)}
  grep "rejected connection on peer endpoint.*certificate is valid for 10.0.0.2, not 127.0.0.1" <(journalctl --unit=etcd1)
  etcdctl put still serving`;
}

/** `setUp` turns authentication on. Afterwards only the new password may work, and the member must have its former settings. */
function lostPassword(setUp: string): string {
  return `${setUp}
  export ETCDCTL_USER=root:change-this-password
  cp /etc/default/etcd /run/settings
${blocks("../incidents/root-password.md").join("\n").replace("user passwd root", "$& --interactive=false <<<new")}
  cmp /etc/default/etcd /run/settings
  if etcdctl get greeting; then exit 1; fi
  test "$(ETCDCTL_USER=root:new etcdctl get greeting --print-value-only)" = hello`;
}

/** A restore that left the old data in place would still serve: a key from after the backup tells the two apart. */
const restoring = (source: string): string =>
  `${page("backup.md")}
${page("backup-tasks.md")}
  etcdctl put later yes
${page("restore.md").replace("/var/lib/backup.db", source)}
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

/** Usual hardening, changed as move.md says. A default advertised URL makes the member list the network interfaces. */
const hardened = `
  mkdir --parents /etc/systemd/system/etcd.service.d
  printf '%s\\n' [Service] SystemCallFilter=@system-service 'SystemCallFilter=~@privileged @resources' SystemCallErrorNumber=EPERM \\
    'RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX' NoExecPaths=/ 'ExecPaths=/opt/etcd-ts /usr/bin /usr/lib /usr/local/bin' \\
    LockPersonality=yes ProcSubset=pid ProtectProc=invisible CapabilityBoundingSet= Restart=no >/etc/systemd/system/etcd.service.d/hardening.conf
  sed --in-place '/PEER_URLS\\|INITIAL_CLUSTER/d' /etc/default/etcd
  echo ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380 >>/etc/default/etcd
  systemctl daemon-reload
  ${writableDirectories}`;

/** What follows install.md, by name. */
const recipes: Readonly<Record<string, () => string>> = {
  restore: () => restoring("/var/lib/backup.db"),
  stopped: () => restoring("/var/lib/last.db"),
  backup: () => restoring("/var/lib/backups --revision 2"),
  space: () => page("space.md"),
  move: () => page("move.md").replaceAll("/usr/bin/etcd", "/opt/go-etcd"),
  certificates: securedMember,
  cluster: securedCluster,
  "peer-check": wrongPeerCertificates,
  password: () => lostPassword((blocks("security.md").at(-1) ?? "").replace(/^source .*/, "")),
  "password-tls": () => lostPassword(securedMember()),
  directories: () => writableDirectories,
  hardened: () => hardened,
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
