import { kv, watch } from "@etcd-ts/api";
import { createResponseHeader } from "@etcd-ts/api/etcdserverpb";
import { expect, test } from "vitest";
import { ScriptedServer } from "../testing/scripted-server.js";
import { Ownership } from "./ownership.js";
import { Queue } from "./queue.js";

const refusal = { code: 8, message: 'etcdserver: quota "q" exceeded: no' };

/** A holder whose reads are all refused, and whose watches are refused as long as `refuses` says so. */
async function holdFor(seconds, refuses) {
  const server = new ScriptedServer();
  server.unary(kv.txn, { status: refusal });
  const streams = server.stream(watch.watch);
  const queue = new Queue({ client: server.client, leaseId: 1n }, "l");
  const { signal } = new Ownership(queue, { key: queue.key, revision: 2 }, createResponseHeader(), undefined);
  let watches = 0;
  for (let step = 0; step < seconds * 10; step++) {
    await server.clock.advance(100);
    for (const stream of streams) {
      for (const { requestUnion } of stream.requests.splice(0)) {
        if (requestUnion.kind !== "createRequest") continue;
        const canceled = refuses(watches++);
        stream.send({ created: true, canceled, cancelReason: refusal.message, watchId: requestUnion.value.watchId });
      }
    }
  }
  return signal;
}

test("a holder that may neither watch nor read its key gives up", async () => {
  expect((await holdFor(9, () => true)).aborted).toBe(false);
  expect((await holdFor(13, () => true)).reason).toMatchObject({ quota: "q" });
});

test("a holder that may watch its key again holds on while its reads are refused", async () => {
  expect((await holdFor(60, (nth) => nth < 3)).aborted).toBe(false);
});
