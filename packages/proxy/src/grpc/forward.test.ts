import { inspect } from "node:util";
import { kv, type Method } from "@etcd-ts/api";
import { retries } from "@etcd-ts/api/services";
import { type Connection, EtcdClient, op, singleConnection, type Transport } from "@etcd-ts/client";
import { connectInProcess, type MethodHandler, type ServiceTable } from "@etcd-ts/grpc";
import { nodeClock } from "@etcd-ts/server/internal";
import { expect, it } from "vitest";
import { forwardingServices } from "./forward.js";
import { RevisionOrder } from "./revision-order.js";

/** Answers each call with the revision it has got to, and counts them. */
class FakeMember {
  readonly calls: string[] = [];
  readonly requests: string[] = [];
  readonly connection: Connection;

  constructor(revision: number, position?: string) {
    const answering = <Q, QI, R, RI>({
      name,
      path,
      request,
      response,
    }: Method<Q, QI, R, RI>): [string, MethodHandler] => [
      path,
      {
        kind: "request",
        handle: (call, bytes) => {
          this.calls.push(name);
          this.requests.push(inspect(request.decode(bytes.slice()), { depth: null }));
          const answer = response.create({ header: { revision }, position } as RI) as unknown as RI;
          call.respond(response.size(answer), (target, offset) => void response.encode(answer, target, offset));
        },
      },
    ];
    const own = position === undefined ? [] : [answering(retries.position)];
    const services: ServiceTable = new Map([answering(kv.range), answering(kv.put), answering(kv.txn), ...own]);
    this.connection = connectInProcess(services, nodeClock);
  }
}

/** A client of a proxy that asks these members in turn. */
function through(members: readonly FakeMember[], order: RevisionOrder | undefined): EtcdClient {
  let turn = 0;
  const transport: Transport = {
    ...singleConnection((members[0] as FakeMember).connection),
    endpoints: members.map((_member, i) => `member${i}`),
    connect: () => (members[turn++ % members.length] as FakeMember).connection,
  };
  const services = forwardingServices({ transport, order });
  const proxy = singleConnection(connectInProcess(services, nodeClock));
  return new EtcdClient({ transport: proxy, attemptsMax: 1 });
}

it("asks another member when one is behind what was answered before", async () => {
  const [fresh, behind] = [new FakeMember(9), new FakeMember(5)];
  const client = through([fresh, behind], new RevisionOrder());
  for (let i = 0; i < 4; i++) expect((await client.kv.get("k", { serializable: true })).header.revision).toBe(9);
  expect(behind.calls).toHaveLength(3);
});

it.each([
  ["range", (client) => client.kv.get("k", { serializable: true })],
  ["transaction", (client) => client.kv.txn({ success: [op.get("k", { serializable: true })] })],
])("makes a %s linearizable only while it knows no revision", async (_, read) => {
  const member = new FakeMember(9);
  const client = through([member], new RevisionOrder());
  await read(client);
  await read(client);
  expect(member.requests.map((request) => request.includes("serializable: true"))).toEqual([false, true]);
});

it("gives a read up when no member has newer data, and writes once in any case", async () => {
  const member = new FakeMember(5);
  const order = new RevisionOrder();
  order.revision = 9;
  const client = through([member], order);
  await expect(client.kv.get("k")).rejects.toThrow("no cluster members have a revision higher");
  member.calls.length = 0;
  await client.kv.put("k", "v");
  await client.kv.txn({ success: [{ request: { kind: "requestPut", value: {} } }] });
  expect(member.calls).toEqual(["Put", "Txn"]);
});

it("passes on whatever a member answers without an order to keep", async () => {
  const client = through([new FakeMember(9), new FakeMember(5)], undefined);
  expect((await client.kv.get("k")).header.revision).toBe(9);
  expect((await client.kv.get("k")).header.revision).toBe(5);
});

it("passes an attempt with a position only to a member that has given one", async () => {
  const members = [new FakeMember(5, "1.1.1"), new FakeMember(5), new FakeMember(5, "")];
  const client = through(members, undefined);
  const metadata = [
    ["idempotency-key", "a.1"],
    ["retry-position", "1.1.1"],
  ] as const;
  for (let round = 0; round < 2; round++) {
    await client.kv.put("k", "v", { metadata });
    for (const _ of members.slice(1)) {
      await expect(client.kv.put("k", "v", { metadata })).rejects.toThrow("this attempt was not applied");
    }
  }
  expect(members.map(({ calls }) => calls)).toEqual([["Position", "Put", "Put"], [], ["Position", "Position"]]);
});

it("leaves it to the client to repeat an attempt with a position after a GOAWAY", async () => {
  const member = new FakeMember(5, "1.1.1");
  const disowned = { code: 14, message: "draining", unprocessed: true, wasSent: true } as const;
  const open: Connection["open"] = (path, options, receiver) =>
    member.connection.open(
      path,
      options,
      path === kv.put.path ? { ...receiver, onEnd: () => receiver.onEnd(disowned) } : receiver,
    );
  const client = through([{ calls: [], connection: { open } }], undefined);
  const put = client.kv.put("k", "v", { metadata: [["retry-position", "1.1.1"]] });
  await expect(put).rejects.toMatchObject({ code: 14, outcome: "unknown" });
  expect(member.calls).toEqual(["Position", "Put"]);
});

it("passes over a replica that is cut off, and waits at the last member", async () => {
  const handle = (call) =>
    call.end({
      code: 9,
      message: call.header("has-other-endpoints") ? "etcdserver: rpc not supported for learner" : "waited",
    });
  const services: ServiceTable = new Map([[kv.put.path, { kind: "request", handle }]]);
  const replica = () => ({ calls: [], connection: connectInProcess(services, nodeClock) });
  const voter = new FakeMember(5);
  const client = through([replica(), replica(), voter], undefined);
  await Promise.all(Array.from({ length: 20 }, () => client.kv.put("k", "v")));
  expect(voter.calls).toHaveLength(20);
  for (const members of [[replica()], [replica(), replica()]]) {
    await expect(through(members, undefined).kv.put("k", "v")).rejects.toThrow("waited");
  }
});
