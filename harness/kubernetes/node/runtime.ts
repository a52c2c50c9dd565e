/** How containerd and a kubelet run inside `runIsolated`. */

import { linkSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { foreignPrograms } from "../../repository.js";

/** Where `tests/interop/build.sh containerd` unpacks Debian's packages. */
export const debianRoot: string = join(foreignPrograms, "containerd");

/** With these settings, the kubelet takes the machine as it is. */
export const guestKubelet: object = {
  cgroupDriver: "cgroupfs",
  protectKernelDefaults: true,
  failSwapOn: false,
  oomScoreAdj: 0,
  maxOpenFiles: 10_000,
  makeIPTablesUtilChains: false,
  imageGCHighThresholdPercent: 100,
  evictionHard: { "memory.available": "1Mi" },
};

export interface ContainerdSettings {
  readonly root: string;
  /** The directory of the network plugins' configuration. */
  readonly networks: string;
  readonly sandboxImage: string;
}

export function containerdConfig({ root, networks, sandboxImage }: ContainerdSettings): string {
  // These plugins would write to /opt, or probe for file systems.
  const unused = ["internal.v1.opt", ...["aufs", "btrfs", "devmapper", "zfs"].map((name) => `snapshotter.v1.${name}`)];
  return `
    version = 2
    root = "${root}"
    disabled_plugins = ${JSON.stringify(unused.map((name) => `io.containerd.${name}`))}
    [plugins."io.containerd.grpc.v1.cri"]
    sandbox_image = "${sandboxImage}"
    restrict_oom_score_adj = true
    disable_apparmor = true
    cni = { bin_dir = "${debianRoot}/usr/lib/cni", conf_dir = "${networks}" }`;
}

/** The kubelet deletes a pod's logs with the pod, so they get a second name. */
export function keepPodLogs(podLogs: string, target: string): void {
  try {
    for (const name of readdirSync(podLogs, { recursive: true, encoding: "utf8" })) {
      const file = join(podLogs, name);
      if (!name.endsWith(".log")) continue;
      // A static pod that is removed and put back has the same path again, so the name includes the time.
      const { nlink, mtime } = statSync(file);
      const time = mtime.toISOString().slice(11, 19).replaceAll(":", "");
      if (nlink === 1) linkSync(file, join(target, `${name.replaceAll("/", "_").slice(0, -4)}_${time}.log`));
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
}
