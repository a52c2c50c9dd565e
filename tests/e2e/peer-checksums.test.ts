/** A bit that flips between two members without TLS is never stored. */

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { cutsItsLog } from "../../harness/cluster/catch-up.js";
import { Member } from "../../harness/member.js";
import { freePorts } from "../../harness/ports.js";
import { repository } from "../../harness/repository.js";
import { createNetwork } from "../../packages/server/src/platform/network/peer-http.js";

const command = [process.execPath, join(repository, "bin/etcd")];
const url = (port: number) => `http://127.0.0.1:${port}`;
const metric = async (member: Member, name: string) =>
  Number(new RegExp(`^${name} (.*)`, "m").exec(await (await fetch(`http://${member.endpoint}/metrics`)).text())?.[1]);

/** Forwards a port, and flips a bit of `amount=100`, or of a large piece, as often as `link.flips` says. */
async function flipping(port: number, to: number, link: { flips: number }): Promise<void> {
  const server = createServer((near) => {
    const far = connect(to, "127.0.0.1");
    for (const [from, onward] of [
      [near, far],
      [far, near],
    ]) {
      from.on("data", (bytes: Buffer) => {
        const at = bytes.length > 10_000 ? 5000 : bytes.indexOf("amount=100");
        if (at >= 0 && link.flips > 0) {
          link.flips--;
          bytes[at + 7] ^= 8;
        }
        onward.write(bytes);
      });
      from.on("error", () => {}).on("close", () => onward.end());
    }
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
}

test("a damaged append is counted and sent again, and quarantines nobody", async () => {
  const [a, b, frontA, frontB] = await freePorts(4);
  const link = { flips: 0 };
  await Promise.all([flipping(frontA, a, link), flipping(frontB, b, link)]);
  const start = async (name: string, peerPort: number, front: number) => {
    const flags = [
      `--initial-advertise-peer-urls=${url(front)}`,
      `--initial-cluster=a=${url(frontA)},b=${url(frontB)}`,
    ];
    const member = await Member.start({ name, command, peerPort, flags, readyTimeoutMs: 90_000 });
    onTestFinished(() => member.close());
    return member;
  };
  const members = await Promise.all([start("a", a, frontA), start("b", b, frontB)]);
  const total = async (name: string) => (await metric(members[0], name)) + (await metric(members[1], name));
  const leader = (await metric(members[0], "etcd_server_is_leader")) === 1 ? members[0] : members[1];

  link.flips = 1;
  const key = btoa("k");
  await leader.post("/v3/kv/put", JSON.stringify({ key, value: btoa("amount=100") }));
  for (const member of members) {
    const read = async () => JSON.parse((await member.post("/v3/kv/range", JSON.stringify({ key }))).body).kvs[0].value;
    await expect.poll(async () => atob(await read()), { timeout: 60_000 }).toBe("amount=100");
  }
  expect(link.flips).toBe(0);
  expect(await total("etcd_ts_peer_checksum_mismatches_total")).toBe(1);
  expect(await total("etcd_ts_quarantined")).toBe(0);
}, 240_000);

test("a damaged snapshot is counted and sent again, and quarantines nobody", async () => {
  const [peerPort, front] = await freePorts(2);
  const link = { flips: 1 };
  await flipping(front, peerPort, link);
  const a = await Member.start({ name: "a", command, flags: cutsItsLog });
  onTestFinished(() => a.close());
  const key = btoa("k");
  // A snapshot is compressed, so the bit is flipped in a value that stays large.
  const value = randomBytes(500_000).toString("base64");
  await a.post("/v3/kv/put", JSON.stringify({ key, value }));
  for (let i = 0; i < 300; i++) await a.post("/v3/kv/put", JSON.stringify({ key: btoa("other") }));
  const added = await a.post("/v3/cluster/member/add", JSON.stringify({ peerURLs: [url(front)], isLearner: true }));
  const cluster = JSON.parse(added.body).members.map(({ name = "b", peerURLs }) => `${name}=${peerURLs}`);
  const flags = [
    `--initial-advertise-peer-urls=${url(front)}`,
    `--initial-cluster=${cluster}`,
    "--initial-cluster-state=existing",
  ];
  const b = await Member.start({ name: "b", command, peerPort, flags, readyTimeoutMs: 90_000 });
  onTestFinished(() => b.close());

  const { kvs } = JSON.parse((await b.post("/v3/kv/range", JSON.stringify({ key, serializable: true }))).body);
  expect([kvs[0].value === value, link.flips]).toEqual([true, 0]);
  expect(await metric(b, "etcd_network_snapshot_receive_failures\\S*")).toBe(1);
  expect([await metric(a, "etcd_ts_quarantined"), await metric(b, "etcd_ts_quarantined")]).toEqual([0, 0]);
}, 240_000);

test("a damaged request or response is refused", async () => {
  const [port, front] = await freePorts(2);
  const link = { flips: 0 };
  await flipping(front, port, link);
  const [client, server] = [createNetwork(), createNetwork()];
  const listener = await server.serve(`http://127.0.0.1:${port}`, async (request) => {
    try {
      for await (const _piece of request.body());
      request.respond(200, {}, "amount=100");
    } catch (error) {
      request.respond(400, {}, String(error));
    }
  });
  onTestFinished(() => listener.close());
  const limits = { timeoutMs: 60_000, responseBytesMax: 1000 };
  const post = (text: string) =>
    client.post({
      url: `http://127.0.0.1:${front}/raft`,
      method: "POST",
      headers: {},
      body: Buffer.from(text),
      ...limits,
    });

  link.flips = 1;
  expect(await post("amount=100")).toMatchObject({ status: 400, headers: { connection: "close" } });
  link.flips = 1;
  await expect(post("other")).rejects.toThrow("checksum mismatch");
  expect(await post("amount=100")).toMatchObject({ status: 200 });
  expect([server.checksumMismatches(), client.checksumMismatches()]).toEqual([1, 1]);
});
