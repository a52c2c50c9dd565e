/** Go etcd and Go's etcdctl with the folders of `etcdutl cert`, in a cluster with one of our members. */

import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { foreignPrograms } from "../../harness/repository.js";
import { SecuredCluster } from "../../harness/secured-cluster.js";

const etcdctl = join(foreignPrograms, "etcdctl");

test("they sign in, refuse a revoked certificate, and follow a change of the CAs", { timeout: 600_000 }, async () => {
  const cluster = new SecuredCluster();
  onTestFinished(() => cluster.close());
  await cluster.start(["go", "ours", "go"]);
  const onGo = `ETCDCTL_ENDPOINTS=https://127.0.77.1:${cluster.members[0].port}`;
  await cluster.output(
    `${etcdctl} user add root --no-password && ${etcdctl} user grant-role root root && ${etcdctl} auth enable`,
  );
  await cluster.output("etcdutl cert add certs --user shop && cp -r certs/users/shop certs/users/thief");
  expect((await cluster.run(`${onGo} ${etcdctl} put a 1`, "thief")).text).toContain("permission denied");
  await cluster.output("etcdutl cert revoke certs shop");
  cluster.copyFolders();
  expect((await cluster.run(`${onGo} ETCDCTL_COMMAND_TIMEOUT=2s ${etcdctl} put a 1`, "thief")).code).not.toBe(0);
  expect(await cluster.members[0].says("revoked")).toBe(true);

  for (const step of ["trust", "issue", "retire"]) {
    await cluster.output(`etcdutl cert change-ca certs ${step}`);
    cluster.copyFolders();
    for (const member of cluster.members.filter(({ kind }) => kind === "go" && step !== "issue")) {
      await member.stop();
      cluster.startMember(member);
      expect(await member.says("ready to serve client requests")).toBe(true);
    }
    await expect.poll(async () => (await cluster.run(`${etcdctl} endpoint health`)).code, { timeout: 60_000 }).toBe(0);
    const { text } = await cluster.run("etcdctl doctor");
    expect(text).not.toMatch(/^\[(warning|critical)\].*(certificate|TLS)/m);
    expect(text).toContain("from m1 to m2");
  }
});
