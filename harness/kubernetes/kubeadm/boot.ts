/**
 * Starts a machine for kubeadm inside `runIsolated`. It has its own network, mounts, process ids, host name and cgroups,
 * its own /etc and /var/lib, and its own containerd and kubelet. Two short scripts stand in for systemd.
 */

import { spawn } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { until } from "../../cluster/cluster.js";
import { createGroup, hierarchies } from "../node/isolation.js";
import { patienceMs } from "../node/node.js";
import { containerdConfig, guestKubelet, keepPodLogs } from "../node/runtime.js";
import { pauseImage } from "./images.js";
import { balancerAddress } from "./load-balancer.js";
import type { Machine } from "./machine.js";

/** Connects the machines and the load balancer. */
export const networkScript: string = `
  ip link set lo up
  ip link add lan address 02:00:00:00:00:01 type bridge
  ip address add ${balancerAddress}/24 dev lan
  ip link set lan up`;

/** They begin empty, and may be written. */
const ownDirectories = ["/var/lib", "/var/log", "/var/backups", "/usr/libexec"].filter(existsSync);

/** One run of the kubelet, with the flags of kubeadm's unit. It writes its id first, so that `stop` cannot miss it. */
const kubeletUnit = `#!/bin/sh
echo $$ >/run/kubelet.pid
[ -e /run/kubelet.active ] || exit 0
. /var/lib/kubelet/kubeadm-flags.env
exec kubelet --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf \\
  --config=/var/lib/kubelet/config.yaml --config-dir=/etc/kubelet.conf.d $KUBELET_KUBEADM_ARGS
`;

const systemctl = `#!/bin/sh
stop() {
  rm -f /run/kubelet.active
  pid=$(cat /run/kubelet.pid) && kill "$pid" && while kill -0 "$pid"; do sleep 0.1; done
  return 0
} 2>/dev/null
case "$1 \${2%.service}" in
"daemon-reload " | "status kubelet" | "is-enabled kubelet") ;;
"is-active kubelet") [ -e /run/kubelet.active ] && echo active ;;
"start kubelet") touch /run/kubelet.active ;;
"stop kubelet") stop ;;
"restart kubelet") stop && touch /run/kubelet.active ;;
*) echo "Unit $2 could not be found." && exit 4 ;;
esac
`;

/** Resolves when containerd responds. The machine ends with `runIsolated`. */
export async function boot(machine: Machine): Promise<void> {
  const { name, directory, logDirectory, environment } = machine;
  writeFiles(machine);
  const groups = hierarchies().map(({ own }) => join(own, name));
  for (const group of groups) createGroup(group);
  const enter = `for group; do echo $$ >"$group/cgroup.procs"; done
    exec unshare --net --mount --pid --uts --ipc --cgroup --fork sh -e init`;
  const log = openSync(join(logDirectory, "init.log"), "a");
  const child = spawn("sh", ["-ec", enter, "sh", ...groups], {
    cwd: directory,
    env: environment,
    stdio: ["ignore", log, log],
  });
  closeSync(log);
  await until(`start of ${name}`, patienceMs, async () => {
    if (child.exitCode !== null) throw new Error(`${name} has not started; see ${name}/init.log`);
    return existsSync(join(directory, "pid")) || undefined;
  });
  await machine.run("ctr --connect-timeout=5m version");
  setInterval(() => keepPodLogs(join(directory, "var/log/pods"), logDirectory), 1000).unref();
}

function writeFiles(machine: Machine): void {
  const ipam = { type: "host-local", subnet: "10.244.0.0/24" };
  const kubelet = { apiVersion: "kubelet.config.k8s.io/v1beta1", kind: "KubeletConfiguration", ...guestKubelet };
  const files = {
    init: initScript(machine),
    "bin/systemctl": systemctl,
    "bin/kubelet-unit": kubeletUnit,
    "etc/hosts": `127.0.0.1 localhost\n${machine.address} ${machine.name}\n`,
    "etc/resolv.conf": "",
    "etc/containerd/config.toml": containerdConfig({
      root: "/var/lib/containerd",
      networks: "/etc/pod-network",
      sandboxImage: pauseImage,
    }),
    "etc/pod-network/pods.conflist": JSON.stringify({
      cniVersion: "0.4.0",
      name: "pods",
      plugins: [{ type: "bridge", isGateway: true, ipam }],
    }),
    "etc/kubelet.conf.d/guest.conf": JSON.stringify(kubelet),
  };
  const directories = [...ownDirectories, "home", "tmp", "overlay", "sysctl", ...Object.keys(files).map(dirname)];
  for (const path of directories) mkdirSync(join(machine.directory, path), { recursive: true });
  for (const [path, text] of Object.entries(files)) writeFileSync(join(machine.directory, path), text, { mode: 0o755 });
  mkdirSync(machine.logDirectory, { recursive: true });
}

/** The machine's first process. */
function initScript({ name, address, logDirectory }: Machine): string {
  const cgroups = hierarchies().map(
    ({ options, mountPoint }) => `umount ${mountPoint}; mount --types=cgroup --options=${options} none ${mountPoint}`,
  );
  return `
    # Until /proc is mounted anew, it shows the processes of the isolated run, whose first one has the bridge.
    read -r pid rest </proc/self/stat
    nsenter --net=/proc/1/ns/net ip link add ${name} up master lan type veth peer name eth0 netns $$
    ip link set lo up
    ip link set eth0 up
    ip address add ${address}/24 dev eth0
    ip route add default via ${balancerAddress}
    echo 1 >/proc/sys/net/ipv4/ip_forward
    hostname ${name}

    # The kernel's settings stay read-only.
    mount --rbind /proc/sys sysctl
    mount --types=proc none /proc
    mount --move sysctl /proc/sys
    ${cgroups.join("\n")}
    mount --types=tmpfs none /run
    mount --types=overlay --options="lowerdir=/etc,upperdir=$PWD/etc,workdir=$PWD/overlay" none /etc
    for path in ${ownDirectories.join(" ")}; do mount --bind ".$path" "$path"; done
    # The caller may have a cluster of its own, whose configuration kubeadm must not find.
    rm -rf /etc/kubernetes
    mount --make-rshared /

    containerd >"${logDirectory}/containerd.log" 2>&1 &
    cd home
    echo "$pid" >../pid.new
    mv ../pid.new ../pid
    while sleep 1; do
      [ -e /run/kubelet.active ] || continue
      kubelet-unit >>"${logDirectory}/kubelet.log" 2>&1 || true
      rm /run/kubelet.pid
    done`;
}
