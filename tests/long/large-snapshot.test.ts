/** A new member whose snapshot travels while more is written than the WAL usually keeps. It needs 6 GB of disk space. */

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createConnection, createServer } from "node:net";
import { pipeline, Transform } from "node:stream";
import { connect } from "@etcd-ts/client";
import { expect, onTestFinished, test } from "vitest";
import { Member } from "../../harness/member.js";
import { freePort } from "../../harness/ports.js";
import { repository } from "../../harness/repository.js";

const command = [process.execPath, `${repository}/bin/etcd`];
const timeout = 900_000;

/** While `link.isSlow`, each connection passes on ten pieces a second. */
async function startProxy(port, link) {
  const proxy = createServer((socket) => {
    const transform = (piece, _, done) => {
      link.bytes += piece.length;
      if (link.isSlow) setTimeout(done, 100, null, piece);
      else done(null, piece);
    };
    pipeline(socket, new Transform({ transform }), createConnection(port, "127.0.0.1"), socket, () => {});
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void proxy.close());
  return `http://127.0.0.1:${proxy.address().port}`;
}

test("a new member needs one snapshot, although 900 MB are written during it", { timeout }, async () => {
  const leader = await Member.start({ name: "old", command });
  onTestFinished(() => leader.close());
  const etcd = connect(leader.endpoint);
  onTestFinished(() => etcd.close());
  const value = randomBytes(1e6);
  const write = async (prefix, count) => {
    for (let i = 0; i < count; i++) await etcd.client.kv.put(`${prefix}/${i}`, value);
  };
  await write("before", 400);

  const link = { isSlow: true, bytes: 0 };
  const peerPort = await freePort();
  const url = await startProxy(peerPort, link);
  const added = await leader.post("/v3/cluster/member/add", JSON.stringify({ peerURLs: [url], isLearner: true }));
  expect(added.status).toBe(200);
  const flags = [
    `--initial-cluster=old=http://127.0.0.1:${leader.peerPort},new=${url}`,
    ...[`--initial-advertise-peer-urls=${url}`, "--initial-cluster-state=existing", "--replica"],
  ];
  const joining = Member.start({ name: "new", command, peerPort, flags, readyTimeoutMs: timeout });
  await expect.poll(() => link.bytes, { timeout }).toBeGreaterThan(1e6);
  await write("during", 900);
  expect(link.bytes).toBeLessThan(400e6);
  link.isSlow = false;

  const member = await joining;
  onTestFinished(() => member.close());
  const { body } = await leader.get("/metrics");
  expect(/^etcd_network_snapshot_send_success\{.*\} (.*)$/m.exec(body)[1]).toBe("1");
});
