/** `etcd gateway start`: clients that know one address reach whichever member is there. */

import { spawnSync } from "node:child_process";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { EtcdClient } from "@etcd-ts/client";
import { GrpcChannel, GrpcServer } from "@etcd-ts/grpc";
import { afterEach, expect, it } from "vitest";
import { ourServer } from "../../harness/checks/comparison.js";
import { Cluster } from "../../harness/cluster/cluster.js";
import { Member, splitCommand } from "../../harness/member.js";
import { freePort, freePorts } from "../../harness/ports.js";
import { ProgramBeside } from "../../harness/programs/program-beside.js";
import { repository } from "../../harness/repository.js";

const program = [join(repository, "bin", "etcd"), "gateway", "start"];
const closers: (() => unknown)[] = [];

afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

async function startGateway(port: number, ...flags: string[]): Promise<ProgramBeside> {
  const args = ["gateway", "start", `--listen-addr=127.0.0.1:${port}`, ...flags];
  const gateway = await ProgramBeside.start(args, "ready to proxy client requests");
  closers.push(() => gateway.close());
  return gateway;
}

it("passes connections to a member that is there, and finds one that comes later", async () => {
  const [gateway = 0, dead = 0] = await freePorts(2);
  const member = await Member.start({ name: "behind", command: splitCommand(ourServer) });
  closers.push(() => member.close());
  const log = await startGateway(
    gateway,
    `--endpoints=127.0.0.1:${dead},http://${member.endpoint}`,
    "--retry-delay=1s",
  );
  const client = new EtcdClient({ endpoints: [`127.0.0.1:${gateway}`] });
  closers.push(() => client.close());
  await client.kv.put("through", "the gateway");
  expect((await client.kv.get("through")).kvs).toHaveLength(1);
  expect(await log.logged("deactivated endpoint")).toContain(`127.0.0.1:${dead}`);
  const second = await Member.start({ name: "later", command: splitCommand(ourServer), clientPort: dead });
  closers.push(() => second.close());
  expect(await log.logged("activated")).toContain(`127.0.0.1:${dead}`);
});

it("offers a connection that one member refuses to the next, and passes the refusal on when all do", async () => {
  const reasons: (string | undefined)[] = ["the first refuses", undefined];
  const endpoints = await Promise.all(
    reasons.map(async (_, index) => {
      const server = new GrpcServer({ services: new Map(), refusal: () => reasons[index] });
      closers.push(() => server.close(0));
      return `127.0.0.1:${((await server.listen({ host: "127.0.0.1", port: 0 })) as AddressInfo).port}`;
    }),
  );
  const target = { host: "127.0.0.1", port: await freePort() };
  const flags = [`--listen-addr=127.0.0.1:${target.port}`, `--endpoints=${endpoints}`];
  const gateway = await ProgramBeside.start(["gateway", "start", ...flags], "ready to proxy");
  closers.push(() => gateway.close());
  for (let i = 0; i < 3; i++) await new GrpcChannel({ target }).connect();
  reasons[1] = "the second refuses";
  await expect(new GrpcChannel({ target }).connect()).rejects.toThrow(/the (first|second) refuses/);
  reasons[0] = undefined;
  for (let i = 0; i < 3; i++) await new GrpcChannel({ target }).connect();
});

it("leads the SDK from a learner to a voter, because the SDK connects anew", async () => {
  const cluster = await Cluster.start({ kinds: ["ours"] });
  closers.push(() => cluster.close());
  const voter = await cluster.leader();
  const learner = await cluster.add("ours", { learner: true });
  const port = await freePort();
  await startGateway(port, `--endpoints=${cluster.endpoints}`);
  /** The gateway takes the members in turn. A learner serves the status call. */
  const clientAtLearner = async (): Promise<EtcdClient> => {
    const client = new EtcdClient({ endpoints: [`127.0.0.1:${port}`] });
    closers.push(() => client.close());
    return (await client.maintenance.status()).isLearner ? client : clientAtLearner();
  };
  await (await clientAtLearner()).kv.put("key", "value");
  expect(await voter.client.kv.getText("key")).toBe("value");
  const { id } = await voter.client.lease.grant(600);
  const renewals = (await clientAtLearner()).lease.keepAlive(id, { ttl: 600 });
  expect((await renewals.next()).value).toMatchObject({ id, ttl: 600 });
  await expect(learner.client.kv.put("key", "other")).rejects.toMatchObject({ reason: "notSupportedForLearner" });
});

it("does not wait for the retry delay when no other member is left", async () => {
  const [port = 0, behind = 0] = await freePorts(2);
  await startGateway(port, `--endpoints=127.0.0.1:${behind}`, "--retry-delay=1h");
  const target = { host: "127.0.0.1", port };
  await expect(new GrpcChannel({ target }).connect()).rejects.toThrow();
  const server = new GrpcServer({ services: new Map() });
  closers.push(() => server.close(0));
  await server.listen({ host: "127.0.0.1", port: behind });
  await new GrpcChannel({ target }).connect();
});

it("says what is wrong with its addresses", async () => {
  const port = await freePort();
  const refused = (...flags: string[]) => {
    const { status, stderr } = spawnSync(process.execPath, [...program, ...flags], { timeout: 60_000 });
    return [status, stderr.toString().replace(/^\{.*\n/gm, "")];
  };
  expect(refused("--listen-addr=nonsense")).toEqual([1, "Error: failed to validate listen address: nonsense\n"]);
  expect(refused("--endpoints=a")).toEqual([1, 'Error: error parsing endpoint "a"\n']);
  const ring = refused(`--listen-addr=127.0.0.1:${port}`, `--endpoints=127.0.0.1:${port}`);
  expect(ring).toEqual([1, expect.stringContaining("should not resolve to the gateway listen addr")]);
});
