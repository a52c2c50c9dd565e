import { absenceHeader, peerUrlTaken, waitingToJoin } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { redacted, shared } from "./report.js";
import { probePeer } from "./survey.js";

const peer = { id: 7n, name: "b", peerUrls: ["down", "up"], clientUrls: ["client"], isLearner: false };

function network(status: number, body: string, headers = {}) {
  return {
    post: async ({ url }: { url: string }) => {
      if (url.startsWith("down")) throw new Error("connection refused");
      return { status, headers, body: Buffer.from(body) };
    },
  };
}

test("a peer has responded if one of its URLs has, with its own id or as a Go member", async () => {
  expect(await probePeer(network(200, '{"id":"7"}'), peer)).toEqual({ kind: "responded", view: { id: "7" } });
  expect(await probePeer(network(404, ""), peer)).toEqual({ kind: "responded" });
  for (const wrong of [network(200, '{"id":"8"}'), network(200, "<html>"), network(502, "")]) {
    expect(await probePeer(wrong, peer)).toEqual({ kind: "failed", error: "connection refused" });
  }
});

test("a redacted report has no names or addresses", () => {
  const members = [{ ...peer, id: "7", name: "secret", probe: { kind: "failed", error: "secret" } as const }];
  const report = redacted({ clusterId: "1", servedBy: "7", isProxied: false, isRedacted: false, members });
  expect(JSON.stringify(report)).not.toMatch(/secret|"down"|"client"/);
});

test("a peer that waits to join is known by its code, even when redacted, but without its reason", async () => {
  const refusing = network(503, "secret", { [absenceHeader]: "old-log" });
  const probe = await probePeer(refusing, { ...peer, peerUrls: ["up"] });
  const members = [{ ...peer, id: "7", probe }];
  const report = redacted({ clusterId: "1", servedBy: "7", isProxied: false, isRedacted: false, members });
  expect(report.members[0]?.probe).toEqual({ kind: "failed", error: waitingToJoin, code: "waiting-to-join" });
});

test("callers share a pending result, and a recent one", async () => {
  let [now, calls] = [0, 0];
  const get = shared(
    () => now,
    500,
    async () => ++calls,
  );
  expect(await Promise.all([get(), get()])).toEqual([1, 1]);
  now = 499;
  expect(await get()).toBe(1);
  now = 500;
  expect(await get()).toBe(2);
});

test("a redacted report says that another member has a peer's URL", async () => {
  const probe = await probePeer(network(200, '{"id":"8"}'), { ...peer, peerUrls: ["up"] });
  expect(redacted({ members: [{ ...peer, probe }] }).members[0].probe.error).toBe(peerUrlTaken);
});
