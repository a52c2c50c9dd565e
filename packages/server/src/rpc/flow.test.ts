import type { PeerInfo } from "@etcd-ts/grpc";
import { expect, test } from "vitest";
import type { Clock } from "../env.js";
import { Context, type ContextMember } from "./context.js";
import { flowHeader } from "./flow.js";
import { ownClient, serve } from "./own-client.js";
import { FakeCall } from "./testing/fake-call.js";

function contextOf(username: string, peer: Partial<PeerInfo>, call = new FakeCall()): Context {
  Object.assign(call, { peer: { address: "10.0.0.1:5000", ...peer }, header: () => "claimed by the client" });
  const member = { authentication: { permissions: 0, callerOf: () => ({ username, authRevision: 1 }) } };
  return new Context(call, member as unknown as ContextMember);
}

test("a flow is the user, else the name in the certificate, else the connection, whatever the client claims", () => {
  expect(contextOf("alice", { commonName: "app" }).flow).toBe("alice");
  expect(contextOf("", { commonName: "app" }).flow).toBe("app");
  expect(contextOf("", {}).flow).toBe("10.0.0.1:5000");
});

test("each connection to a unix socket is a flow", () => {
  const [one, other] = [contextOf("", { address: "@" }), contextOf("", { address: "@" })];
  const { flow } = one;
  expect([one.flow === flow, other.flow === flow]).toEqual([true, false]);
});

test("5000 lock waiters begin a few at a time, and another flow's call does not wait for them", () => {
  const deferred: (() => void)[] = [];
  const client = ownClient(new Map(), { now: () => 0, defer: (work) => void deferred.push(work) } as Clock);
  const begun: unknown[] = [];
  for (const user of [...Array.from({ length: 5000 }, () => "greedy"), "careful"]) {
    serve(client, contextOf(user, {}), 0, async ({ metadata }) => void begun.push(new Map(metadata).get(flowHeader)));
  }
  for (const work of deferred.splice(0)) work();
  expect(begun).toHaveLength(8);
  expect(begun).toContain("careful");
  while (deferred.length > 0) deferred.shift()?.();
  expect(begun).toHaveLength(5001);
});
