/** Link-local IPv6 addresses with zones, in a network namespace of the test's own. Needs root. */

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { promisify } from "node:util";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { commands } from "../../harness/cluster/cluster.js";
import { JoinNode, JoinNodes } from "../../harness/cluster/join-nodes.js";
import { ourTool } from "../../harness/programs/tools.js";

const url = (port, zone = "lo") => `http://[fe80::1%25${zone}]:${port}`;

test("members, etcdctl and the gateway reach addresses whose zone is a name or an index", async () => {
  const setUp = "ip link set lo up && ip address add fe80::1/64 dev lo nodad && echo ready && exec cat";
  const holder = spawn("unshare", ["--net", "sh", "-c", setUp]);
  onTestFinished(() => void holder.kill());
  await once(holder.stdout, "data");
  const enter = [`--net=/proc/${holder.pid}/ns/net`];
  const cluster = new JoinNodes();
  onTestFinished(() => cluster.close());
  onTestFailed(() => console.log(cluster.logs));
  const a = new JoinNode("a", `${cluster.root}/a`, [url(2379), url(2380)]);
  const b = new JoinNode("b", `${cluster.root}/b`, [url(2479, "1"), url(2480, "1")]);
  cluster.nodes.push(a, b);
  for (const node of [a, b]) {
    const [client, peer] = [node.client, node.peer].map((each) => each.replace(/\[.*\]/, "[::]"));
    const flags = {
      "listen-client-urls": client,
      "listen-peer-urls": peer,
      "initial-cluster": `a=${a.peer},b=${b.peer}`,
    };
    node.start(flags, ["nsenter", ...enter, ...commands.ours]);
  }
  const gatewayFlags = ["gateway", "start", "--listen-addr=127.0.0.1:2579", `--endpoints=${a.client}`];
  const gateway = spawn("nsenter", [...enter, ...commands.ours, ...gatewayFlags], { stdio: "ignore" });
  onTestFinished(() => void gateway.kill());
  for (const node of [a, b]) await node.logs("ready to serve client requests");

  const etcdctl = async (endpoint, ...words) => {
    const flags = [`--endpoints=${endpoint}`, "--dial-timeout=60s", "--command-timeout=60s"];
    return (await promisify(execFile)("nsenter", [...enter, ...ourTool("etcdctl"), ...flags, ...words])).stdout;
  };
  await etcdctl(b.client, "put", "key", "value");
  expect(await etcdctl("127.0.0.1:2579", "get", "key")).toBe("key\nvalue\n");
  expect(await etcdctl(a.client, "endpoint", "status", "--cluster")).toContain(b.client);
});
