/** Stopping and starting a member without an API server. */

import type { Machine } from "./machine.js";

/** Runs `action` while the member is stopped and its manifest is /etc/kubernetes/etcd.yaml. It does not wait for the start. */
export async function whileStopped(machine: Machine, action: () => unknown): Promise<void> {
  await machine.run(`
    mv /etc/kubernetes/manifests/etcd.yaml /etc/kubernetes/
    while pgrep --full pki/etcd/peer.key >/dev/null; do sleep 1; done`);
  await action();
  await machine.run("mv /etc/kubernetes/etcd.yaml /etc/kubernetes/manifests/");
}
