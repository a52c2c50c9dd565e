import { expect, it, vi } from "vitest";
import { SocketTransport } from "../socket-transport.js";
import { nodeClock } from "../transport.js";

const begun: string[] = [];

/** Connections that never come about. */
vi.mock("@etcd-ts/grpc", async (importOriginal) => ({
  ...(await importOriginal()),
  GrpcChannel: class {
    state = "connecting";
    constructor({ target, authority }: { readonly target: { readonly host?: string }; readonly authority?: string }) {
      begun.push(authority ?? target.host ?? "");
    }
    connect = () => new Promise(() => {});
    drain = () => {};
    close = () => {};
  },
}));

/** What is connected to, in this order. */
async function connectTo(endpoints: readonly string[], random: number): Promise<readonly string[]> {
  const transport = new SocketTransport({
    endpoints,
    clock: { ...nodeClock, random: () => random },
    dialTimeoutMs: 1,
    waitForReady: true,
    keepaliveTimeMs: 0,
    keepaliveTimeoutMs: 0,
  });
  const connecting = Promise.resolve(transport.connect(undefined, undefined));
  transport.close();
  await expect(connecting).rejects.toThrow();
  return begun.splice(0);
}

// Which is ready first is often the one that was begun first: scripts that call a program each time would all ask it.
it("begins to connect at any of its endpoints", async () => {
  const endpoints = ["a:1", "b:1", "c:1"];
  expect(await connectTo(endpoints, 0)).toEqual(["a", "b", "c"]);
  expect(await connectTo(endpoints, 0.5)).toEqual(["b", "c", "a"]);
  expect(await connectTo(endpoints, 0.9)).toEqual(["c", "a", "b"]);
});

it("replaces a connection twice in a row, and then four times a second", () => {
  let nowMs = 0;
  const transport = new SocketTransport({
    endpoints: ["a:1"],
    clock: { ...nodeClock, now: () => nowMs },
    dialTimeoutMs: 1,
    waitForReady: true,
    keepaliveTimeMs: 0,
    keepaliveTimeoutMs: 0,
  });
  const redialAt = (atMs: number): boolean => {
    nowMs = atMs;
    return transport.redial(Object.assign(transport.connectTo("a:1"), { state: "ready" }));
  };
  expect([0, 1, 2, 249, 250, 499, 500].map(redialAt)).toEqual([true, true, false, false, true, false, true]);
  expect(begun.splice(0)).toHaveLength(5);
});

it("calls a server behind a unix socket by the last part of the path", async () => {
  const endpoints = ["unix:localhost:2379", "unix:///run/etcd.sock", "unixs://directory/a b"];
  expect(await connectTo(endpoints, 0)).toEqual(["localhost:2379", "etcd.sock", "a%20b"]);
});

it("connects to nothing once it is closed, not even to a new endpoint", () => {
  const transport = new SocketTransport({ endpoints: ["a:1"], clock: nodeClock });
  expect(transport.mayStillConnect).toBe(true);
  transport.close();
  begun.length = 0;
  transport.setEndpoints(["a:1", "b:1"]);
  const connections = ["a:1", "b:1", "c:1"].map((endpoint) => transport.connectTo(endpoint));
  expect(begun).toEqual([]);
  for (const connection of connections) {
    const onEnd = vi.fn();
    const call = connection.open("/a/b", {}, { onEnd });
    expect(call.send(0, () => {})).toBe(false);
    call.cancel();
    expect(onEnd.mock.calls).toEqual([[{ code: 14, message: "the client is closed", unprocessed: true }]]);
  }
});
