/** etcdctl prints unusual ids as Go's does, so that they can be given back to it. */

import { EtcdClient } from "@etcd-ts/client";
import { afterAll, beforeAll, expect, test } from "vitest";
import { subject } from "../../harness/contract/client-servers.js";
import { etcdctl } from "../../harness/programs/etcdctl.js";

let server;
let client;
beforeAll(async () => {
  server = await subject.start();
  client = new EtcdClient({ endpoints: [server.endpoint] });
});
afterAll(async () => {
  client?.close();
  await server?.close();
});

const printed = async (line) => (await etcdctl(server.endpoint, line.split(" "))).out;

test("a negative lease id keeps its sign", async () => {
  await client.lease.grant(600, { id: -5n });
  await client.kv.put("leased", "", { lease: -5n });
  expect(await printed("lease list")).toBe("found 1 leases\n-000000000000005\n");
  expect(await printed("get leased -w fields --hex")).toContain('"Lease" : -000000000000005\n');
  expect(await printed("lease revoke -- -000000000000005")).toBe("lease -000000000000005 revoked\n");
});
