import { connect } from "@etcd-ts/client";
import { expect, onTestFinished, test } from "vitest";
import { pod } from "../../../bench/large/pods.js";
import { databaseFile } from "../../../harness/data-files/damage.js";
import { countListCosts } from "../../../harness/measurement/list-costs.js";
import { Member } from "../../../harness/member.js";

test("a listed pod costs under 16 KiB of other bytes and no buffer, and is the same without WebAssembly", async () => {
  const pods = Array.from({ length: 1500 }, (_, i) => pod(i));
  const member = await Member.start({ name: "lists", command: [process.execPath, "bin/etcd"] });
  onTestFinished(() => member.close());
  const { client } = connect(member.endpoint);
  onTestFinished(() => client.close());
  await Promise.all(pods.map(({ key, value }) => client.kv.put(key, value)));
  await member.stop();

  const { extraBytes, buffers } = await countListCosts(databaseFile(member.dataDirectory));
  expect(extraBytes).toBeGreaterThan(0);
  expect(extraBytes).toBeLessThan(16 << 10);
  expect(buffers).toBe(0);

  await member.boot([process.execPath, "--jitless", "bin/etcd"]);
  const response = await member.post("/v3/kv/range", JSON.stringify({ key: pods[7].key.toString("base64") }));
  expect(JSON.parse(response.body).kvs[0].value).toBe(pods[7].value.toString("base64"));
});
