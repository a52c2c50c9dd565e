/** A member's rows reach doctor through its peers when its client port is full. */

import { request } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { Cluster } from "../../../harness/cluster/cluster.js";
import { etcdctl } from "../../../harness/programs/etcdctl.js";

test("leaked watches are named as the cause, although the member accepts no connection", async () => {
  const cluster = await Cluster.start({ kinds: ["ours", "ours", "ours"], flags: ["--max-client-connections=40"] });
  onTestFinished(() => cluster.close());
  const [first, full] = cluster.members;
  for (let count = 0; count < 40; count++) {
    const watch = request(`http://${full.process.endpoint}/v3/watch`, { method: "POST", agent: false });
    onTestFinished(() => void watch.destroy());
    await new Promise((resolve) =>
      watch.on("response", resolve).on("error", resolve).end('{"create_request":{"key":"YQ=="}}'),
    );
  }
  const found = async () => {
    // Doctor tries the full member until this time is over.
    const environment = { ETCDCTL_ENDPOINTS: first.process.endpoint, ETCDCTL_COMMAND_TIMEOUT: "3s" };
    const { checks } = JSON.parse((await etcdctl("", ["doctor", "--write-out=json"], "", { environment })).out);
    return checks.filter(({ check }) => check === "connections");
  };
  await expect.poll(found).toMatchObject([
    {
      severity: "warning",
      message: expect.stringContaining(`${full.name} uses 40 of its limit of 40 client connections`),
    },
  ]);
});
