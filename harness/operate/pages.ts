/**
 * The recipes of docs/operations, run as they stand: their paths lie below a directory of the test's, their ports are
 * free ones, and a small program stands in for systemctl, which does what the unit file says. It has no
 * sandbox: `npm run soak -- systemd` runs the same recipes under the real one.
 */

import { execFile } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../ports.js";
import { foreignPrograms, repository } from "../repository.js";
import type { Row } from "./row.js";

/** Starts what ExecStart says with the unit's environment, and waits until it has said that it is ready. */
const systemctl = `#!/bin/bash
set -eu
unit=$ROOT/etc/systemd/system/etcd.service
stop() {
  [ -f "$ROOT/pid" ] || return 0
  kill "$@" "$(cat "$ROOT/pid")" && while kill -0 "$(cat "$ROOT/pid")" 2>/dev/null; do sleep 0.05; done
  rm "$ROOT/pid"
}
start() {
  set -a
  eval "$(sed --quiet 's/^Environment=//p' "$unit")"
  [ ! -f "$ROOT/etc/default/etcd" ] || . "$ROOT/etc/default/etcd"
  set +a
  : "\${ETCD_LISTEN_CLIENT_URLS:=http://127.0.0.1:$CLIENT}" "\${ETCD_ADVERTISE_CLIENT_URLS:=http://127.0.0.1:$CLIENT}"
  : "\${ETCD_LISTEN_PEER_URLS:=http://127.0.0.1:$PEER}" "\${ETCD_INITIAL_ADVERTISE_PEER_URLS:=http://127.0.0.1:$PEER}"
  : "\${ETCD_INITIAL_CLUSTER:=\${ETCD_NAME:-default}=http://127.0.0.1:$PEER}"
  export ETCD_LISTEN_CLIENT_URLS ETCD_ADVERTISE_CLIENT_URLS ETCD_LISTEN_PEER_URLS ETCD_INITIAL_ADVERTISE_PEER_URLS ETCD_INITIAL_CLUSTER
  # As DynamicUser=yes lays them out.
  for name in $(sed --quiet 's/^StateDirectory=//p' "$unit"); do
    mkdir --parents --mode=700 "$ROOT/var/lib/private/$name"
    ln --symbolic --force --no-target-directory "private/$name" "$ROOT/var/lib/$name"
  done
  # Not this script's: who reads its output would wait for the member's end.
  $(sed --quiet 's/^ExecStart=//p' "$unit") >"$ROOT/log" 2>&1 &
  echo $! >"$ROOT/pid"
  until grep --quiet "ready to serve client requests" "$ROOT/log"; do
    kill -0 $! || { tail -5 "$ROOT/log"; exit 1; }
    sleep 0.05
  done
}
case $1 in
  daemon-reload) ;;
  kill) stop -KILL ;;
  stop) stop ;;
  start) start ;;
  enable | restart) stop; start ;;
  *) exit 2 ;;
esac
`;

/** Runs the recipes in their order; how that ended. */
async function follow(pages: readonly string[]): Promise<string> {
  const root = mkdtempSync(join(tmpdir(), "etcd-pages-"));
  const [client = 0, peer = 0] = await freePorts(2);
  const translate = (text: string): string =>
    text
      .replace(/(cert init .*) m1=.*/, "$1 --install-dir=/etc/etcd/tls m1=127.0.0.1:2379")
      .replace("--peer-urls=https://10.0.0.1", "--peer-urls=https://127.0.0.1")
      .replaceAll("/opt/etcd-ts", repository)
      .replaceAll("/usr/bin/etcd", join(foreignPrograms, "server"))
      .replace(/\/(etc|var\/lib)\//g, `${root}/$1/`)
      // A slow disk makes doctor warn.
      .replace(/^etcdctl doctor$/m, "$& || test $? = 1")
      .replaceAll("2379", String(client))
      .replaceAll("2380", String(peer));
  for (const directory of ["bin", "var/lib", "opt/deploy"]) mkdirSync(join(root, directory), { recursive: true });
  writeFileSync(join(root, "bin/systemctl"), systemctl);
  chmodSync(join(root, "bin/systemctl"), 0o755);
  // Users and groups of this machine stay as they are.
  for (const name of ["groupadd", "chgrp"]) writeFileSync(join(root, "bin", name), "#!/bin/sh\n", { mode: 0o755 });
  const unit = join(root, "opt/deploy/etcd.service");
  writeFileSync(unit, translate(readFileSync(join(repository, "deploy/etcd.service"), "utf8")));
  const commands = pages.flatMap((page) => {
    const text = readFileSync(join(repository, "docs/operations", page), "utf8");
    return [...text.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, block = ""]) => translate(block));
  });
  const script = commands.join("\n").replaceAll(join(repository, "deploy/etcd.service"), unit);
  const environment = { ...process.env, ROOT: root, CLIENT: String(client), PEER: String(peer) };
  const path = `${root}/bin:${repository}/bin:${process.env["PATH"]}`;
  const endpoint = `http://127.0.0.1:${client}`;
  const env = { ...environment, PATH: path, ETCDCTL_ENDPOINTS: endpoint };
  try {
    return await new Promise((resolve) => {
      execFile("bash", ["-euo", "pipefail", "-x", "-c", script], { env, cwd: root }, (error, _stdout, stderr) =>
        resolve(error === null ? "every command succeeds" : stderr.split("\n").slice(-4).join(" | ")),
      );
    });
  } finally {
    await new Promise((resolve) => execFile(join(root, "bin/systemctl"), ["kill"], { env }, resolve));
    rmSync(root, { recursive: true, force: true });
  }
}

function recipe(name: string, pages: readonly string[]): Row {
  return { name, observe: () => follow(pages), expected: "every command succeeds", isOurs: true };
}

export const pageRows: readonly Row[] = [
  recipe("docs/operations/install.md, backup.md, backup-tasks.md, restore.md", [
    "install.md",
    "backup.md",
    "backup-tasks.md",
    "restore.md",
  ]),
  recipe("docs/operations/space.md", ["install.md", "space.md"]),
  recipe("docs/operations/move.md", ["install.md", "move.md"]),
  recipe("docs/operations/security.md", ["install.md", "security.md"]),
];
