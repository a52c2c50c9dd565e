import { watch } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { Caller } from "../../caller.js";
import { ScriptedServer } from "../../testing/scripted-server.js";
import { WatchStream } from "../../watch-stream.js";
import { waitingBytesMax } from "../../watcher.js";
import { Watcher } from "./watch.js";

test("a watcher whose buffer overflows is cancelled, and continues after its last event", async () => {
  const server = new ScriptedServer();
  const streams = server.stream(watch.watch);
  const caller = new Caller({ transport: server.transport, clock: server.clock });
  const manager = { pool: { caller, watches: new WatchStream(caller, {}) }, watchers: [] };
  const key = Buffer.from("k");
  const seen = [];
  new Watcher(manager, { strip: (bytes) => bytes }, { key }).on("put", (pair) => seen.push(pair.mod_revision));
  await server.clock.advance(0);
  const [stream] = streams;
  const { watchId } = stream.requests[0].requestUnion.value;
  stream.send({ header: { revision: 1 }, watchId, created: true });
  for (const [revision, size] of [
    [2, 1],
    [3, waitingBytesMax + 1],
  ]) {
    const events = [{ kv: { key, modRevision: revision, value: new Uint8Array(size) } }];
    stream.send({ header: { revision }, watchId, events });
  }
  await server.clock.advance(1000);
  expect(seen).toEqual(["2", "3"]);
  const requests = streams.flatMap((each) => each.requests).map(({ requestUnion }) => requestUnion);
  expect(requests.slice(1)).toMatchObject([
    { kind: "cancelRequest", value: { watchId } },
    { kind: "createRequest", value: { startRevision: 4 } },
  ]);
});
