/** What a learner says of its health, and when it may be promoted. */

import { connect } from "node:http2";
import { setTimeout } from "node:timers/promises";
import { afterEach, expect, test } from "vitest";
import { Program, removeAll } from "../../harness/operate/program.js";

afterEach(removeAll);

/** Collects the statuses of grpc.health.v1's Watch: 1 is SERVING, and 2 NOT_SERVING. */
function watchHealth({ clientUrl }: Program) {
  const statuses: unknown[] = [];
  const session = connect(clientUrl).on("error", () => {});
  session
    .request({ ":method": "POST", ":path": "/grpc.health.v1.Health/Watch", "content-type": "application/grpc" })
    .on("data", (message: Buffer) => statuses.push(message.at(-1)))
    .on("error", () => {})
    .end(Buffer.alloc(5));
  return statuses;
}

test("a learner is promoted only while it lives, and is healthy only afterwards", async () => {
  const [voter, learner] = [await Program.place("ours"), await Program.place("ours", "m2")];
  const post = async (action: string, body: object) =>
    (
      await fetch(`${voter.clientUrl}/v3/cluster/member/${action}`, { method: "POST", body: JSON.stringify(body) })
    ).json();
  await voter.start().ready();
  const { ID } = (await post("add", { peerURLs: [learner.peerUrl], isLearner: true })).member;
  const flags = { "initial-cluster": `m1=${voter.peerUrl},m2=${learner.peerUrl}`, "initial-cluster-state": "existing" };
  expect(await learner.start(flags).ready()).toBe(true);

  void learner.stop("SIGSTOP");
  await setTimeout(4000);
  expect((await post("promote", { ID })).message).toContain("in sync with leader");
  await learner.stop("SIGKILL");
  expect((await post("promote", { ID })).message).toContain("in sync with leader");

  expect(await learner.start(flags).ready()).toBe(true);
  const statuses = watchHealth(learner);
  await expect.poll(() => statuses, { timeout: 30_000 }).toEqual([2]);
  await expect.poll(() => post("promote", { ID }), { timeout: 30_000 }).toHaveProperty("members");
  await expect.poll(() => statuses, { timeout: 30_000 }).toEqual([2, 1]);
});
