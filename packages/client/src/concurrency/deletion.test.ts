import { getEventListeners } from "node:events";
import { expect, onTestFinished, test, vi } from "vitest";
import { EtcdClient } from "../index.js";
import { waitForDeletion } from "./deletion.js";

test("many interruptions in a row add one listener, so that Node warns of no leak", async () => {
  const client = new EtcdClient({ endpoints: ["127.0.0.1:1"] });
  onTestFinished(() => client.close());
  const never = new Promise(() => {});
  const watch = vi.spyOn(client, "watch").mockReturnValue({ created: never, events: () => ({ next: () => never }) });

  const outcome = waitForDeletion(client, ["lock/1"], { revision: 1, clusterId: 1n }, {});
  const [[, { onInterrupted, signal }]] = watch.mock.calls;
  for (let count = 0; count < 20; count++) onInterrupted();

  expect(getEventListeners(signal, "abort")).toHaveLength(1);
  expect(await outcome).toBe("unknown");
});
