import { build, formatBuild } from "@etcd-ts/api/build";
import type { Command } from "../context.js";
import { groups } from "./groups.js";

/** The release of etcd whose etcdctl this is. */
const etcdVersion = "3.7.5";

export const versionCommand: Command = {
  name: "version",
  short: "Prints the version of etcdctl",
  group: groups.utility,
  run: async ({ io }) => {
    io.out(`etcdctl version: ${etcdVersion}\nAPI version: ${etcdVersion.replace(/\.\d+$/, "")}\n`);
    io.out(`etcd-ts version: ${formatBuild(build)}\n`);
  },
};
