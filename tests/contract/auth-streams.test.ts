/**
 * Calls that go on while their user loses what he needs for them: a watch, a keepalive and a wait for a lock, held against
 * our member and Go etcd. Where the two differ, docs/reference/differences.md says why.
 */

import { bytesFromLatin1, lease, lock, type Method, messageBytes, reasonOfMessage, watch } from "@etcd-ts/api";
import { EtcdClient } from "@etcd-ts/client";
import { GrpcChannel } from "@etcd-ts/grpc";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { until } from "../../harness/cluster/cluster.js";
import { type Server, subject } from "../../harness/contract/client-servers.js";

const isGo = subject.name === "Go etcd";
const key = bytesFromLatin1;
/** What happens to the user, and then to his watch, his keepalive and his wait for a lock. */
const causes = [
  {
    cause: "loses his permission",
    happen: (user: string) => root.auth.userRevokeRole(user, user),
    ours: "permissionDenied; permissionDenied; refused, gives way",
    go: "told; permissionDenied; refused, keeps others waiting",
  },
  {
    cause: "is deleted",
    happen: (user: string) => root.auth.userDelete(user),
    ours: "permissionDenied; invalidAuthToken; refused, gives way",
    go: "told; invalidAuthToken; refused, keeps others waiting",
  },
  {
    cause: "gets another password",
    happen: (user: string) => root.auth.userChangePassword(user, "other"),
    ours: "ended etcdserver: the user's password has changed; invalidAuthToken; refused, gives way",
    go: "told; invalidAuthToken; refused, keeps others waiting",
  },
  {
    cause: "is replaced by another of the same name",
    happen: async (user: string) => {
      await root.auth.userDelete(user);
      await root.auth.userAdd(user, "other");
      await root.auth.userGrantRole(user, user);
    },
    ours: "ended etcdserver: the user's password has changed; invalidAuthToken; refused, gives way",
    go: "told; invalidAuthToken; refused, keeps others waiting",
  },
];

let server: Server;
let channel: GrpcChannel;
let root: EtcdClient;

beforeAll(async () => {
  server = await subject.start();
  const { hostname, port } = new URL(server.endpoint);
  channel = new GrpcChannel({ target: { host: hostname, port: Number(port) } });
  const client = new EtcdClient({ endpoints: [server.endpoint] });
  await client.auth.userAdd("root", "root");
  await client.auth.userGrantRole("root", "root");
  await client.auth.enable();
  client.close();
  root = new EtcdClient({ endpoints: [server.endpoint], credentials: { username: "root", password: "root" } });
});

afterAll(async () => {
  root?.close();
  channel?.close();
  await server?.close();
});

/** A call that is open: its messages in turn, then why it has ended. */
class OpenCall<Request, RequestInit, Response, ResponseInit> {
  readonly #method: Method<Request, RequestInit, Response, ResponseInit>;
  readonly #call: ReturnType<GrpcChannel["open"]>;
  readonly #arrived: (Response | string)[] = [];
  #wake: () => void = () => {};

  constructor(method: Method<Request, RequestInit, Response, ResponseInit>, token: string) {
    this.#method = method;
    this.#call = channel.open(
      method.path,
      { metadata: [["token", token]] },
      {
        onMessage: (bytes) => this.#arrive(method.response.decode(bytes.slice())),
        onEnd: ({ message }) => this.#arrive(reasonIn(message)),
      },
    );
  }

  send(request: RequestInit): this {
    const bytes = messageBytes(this.#method.request, request);
    this.#call.send(bytes.length, (target, offset) => target.set(bytes, offset));
    if (!this.#method.clientStreaming) this.#call.halfClose();
    return this;
  }

  async next(): Promise<Response | string> {
    while (this.#arrived.length === 0) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return this.#arrived.shift() as Response | string;
  }

  cancel(): void {
    this.#call.cancel();
  }

  #arrive(what: Response | string): void {
    this.#arrived.push(what);
    this.#wake();
  }
}

/** Errors that were passed on have their code in front. */
function reasonIn(message: string): string {
  return reasonOfMessage(message.replace(/^rpc error: code = \w+ desc = /, "")) ?? `ended ${message}`;
}

/** A user who may do everything with the keys that begin with his name; returns his token. */
async function addUser(name: string): Promise<string> {
  await root.auth.userAdd(name, name);
  await root.auth.roleAdd(name);
  await root.auth.roleGrantPermission(name, { type: "READWRITE", key: name, rangeEnd: `${name}~` });
  await root.auth.userGrantRole(name, name);
  return (await root.auth.authenticate(name, name)).token;
}

async function watching(user: string, token: string): Promise<() => Promise<string>> {
  const call = new OpenCall(watch.watch, token);
  call.send({ requestUnion: { kind: "createRequest", value: { key: key(`${user}/w`) } } });
  await call.next();
  return async () => {
    await root.kv.put(`${user}/w`, "");
    const told = await call.next();
    call.cancel();
    if (typeof told === "string") return told;
    return told.canceled ? reasonIn(told.cancelReason) : "told";
  };
}

async function keeping(user: string, token: string): Promise<() => Promise<string>> {
  const { id } = await root.lease.grant(600);
  await root.kv.put(`${user}/leased`, "", { lease: id });
  const call = new OpenCall(lease.leaseKeepAlive, token).send({ id });
  await call.next();
  return async () => {
    const told = await call.send({ id }).next();
    call.cancel();
    return typeof told === "string" ? told : "renewed";
  };
}

/** The reason depends on where in its wait the call was; what matters is whether its key is left in the queue. */
async function locking(user: string, token: string): Promise<() => Promise<string>> {
  const name = `${user}/lock`;
  const { id } = await root.lease.grant(600);
  await root.kv.put(`${name}/held`, "");
  const queue = root.watch(`${name}/`, { prefix: true });
  await queue.created;
  const call = new OpenCall(lock.lock, token).send({ name: key(name), lease: id });
  for await (const _ of queue) break;
  return async () => {
    await root.kv.delete(`${name}/held`);
    const told = await call.next();
    const waiting = async (): Promise<boolean> => (await root.kv.get(`${name}/`, { prefix: true })).count > 0;
    // The place is given up beside the answer.
    if (!isGo) await until("a place given up", 10_000, async () => !(await waiting()) || undefined);
    return `${typeof told === "string" ? "refused" : "locked"}, ${(await waiting()) ? "keeps others waiting" : "gives way"}`;
  };
}

describe(subject.name, () => {
  test.each(causes)("a user who $cause", async ({ cause, happen, ours, go }) => {
    const user = `u${causes.findIndex((each) => each.cause === cause)}`;
    const token = await addUser(user);
    const calls = [await watching(user, token), await keeping(user, token), await locking(user, token)];
    await happen(user);
    const outcomes: string[] = [];
    for (const look of calls) outcomes.push(await look());
    expect(outcomes.join("; ")).toBe(isGo ? go : ours);
  });
});
