/** The recipes of docs/operations/replace.md, followed with members of ours. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { Cluster } from "../../harness/cluster/cluster.js";
import { addReplica } from "../../harness/cluster/replica.js";
import { Member } from "../../harness/member.js";
import { removeAll } from "../../harness/operate/program.js";
import { replacingRows } from "../../harness/operate/replacing.js";
import { repository } from "../../harness/repository.js";

afterEach(removeAll);

test.each(replacingRows)(
  "$name",
  async ({ observe, expected }) => {
    expect(await observe("ours")).toBe(expected);
  },
  120_000,
);

test("an interrupted replacement of a dead replica advises a start, and no second run", async () => {
  const cluster = await Cluster.start({ kinds: ["ours"] });
  onTestFinished(() => cluster.close());
  const { client, process: voter } = cluster.members[0]!;
  const learners = async () => (await client.cluster.memberList()).members.filter(({ isLearner }) => isLearner);
  const options = await addReplica(client);
  await (await Member.start(options)).close();
  const oldId = (await learners())[0]!.id;

  const words = [`--endpoints=${voter.endpoint}`, "member", "replace", oldId.toString(16)];
  const child = spawn(process.execPath, [join(repository, "bin/etcdctl"), ...words]);
  onTestFinished(() => void child.kill("SIGKILL"));
  let text = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (part: string) => {
      text += part;
      if (!child.killed && text.includes("also give it --replica")) child.kill("SIGINT");
    });
  }
  await once(child, "close");
  expect(text).toContain("start it, and do not run this again");
  expect(text).not.toContain("etcdctl member replace");

  const successor = await Member.start(options);
  onTestFinished(() => successor.close());
  expect((await learners()).map(({ id }) => id === oldId)).toEqual([false]);
}, 120_000);
