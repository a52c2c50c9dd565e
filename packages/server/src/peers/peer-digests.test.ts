import { expect, test } from "vitest";
import { serveDigest } from "./peer-digests.js";
import { FakeRequest } from "./testing/fake-network.js";

test("a member whose commit fails gives no digest", async () => {
  const member = {
    clusterId: 1n,
    mvcc: { compactRevision: () => 0, currentRevision: () => 5 },
    quarantine: { data: {}, may: () => true },
    database: { digest: () => ({ rows: 4 }) },
    backend: { flush: () => Promise.reject(new Error("EIO")) },
  };
  const request = new FakeRequest("GET", "/?revision=5", { "x-etcd-cluster-id": "1" });
  serveDigest(member, request);
  expect(await request.response).toMatchObject({ status: 503 });
});
