/** Changes of the member list that arrive together each get a response, whichever kind of member leads. */

import { expect, onTestFinished, test } from "vitest";
import { Cluster, type Kind } from "../../harness/cluster/cluster.js";

test.each<Kind>(["ours", "go"])(
  "updates through all our members at once, while %s leads",
  async (leading) => {
    const cluster = await Cluster.start({ kinds: [leading, "ours", "ours"], flags: ["--strict-reconfig-check=false"] });
    onTestFinished(() => cluster.close());
    const [leader] = cluster.members;
    await cluster.moveLeader(leader);
    const callers = cluster.members.slice(leading === "go" ? 1 : 0).flatMap(({ client }) => [client, client]);
    const options = { timeoutMs: 20_000 };
    const { members } = await leader.client.cluster.memberList();
    for (let round = 0; round < 4; round++) {
      const updates = callers.map((client, at) => {
        const { id, peerUrls } = members[at % members.length];
        return client.cluster.memberUpdate(id, peerUrls, options);
      });
      expect(await Promise.all(updates)).toHaveLength(callers.length);
    }
    // Only one learner is allowed, so each of the others must be refused.
    const added = await Promise.allSettled(
      callers.map((client, at) =>
        client.cluster.memberAdd([`http://127.0.0.1:${at + 1}`], { ...options, learner: true }),
      ),
    );
    const outcomes = added.map((each) => (each.status === "fulfilled" ? "added" : each.reason.reason));
    expect(outcomes.toSorted()).toEqual(["added", ...callers.slice(1).map(() => "tooManyLearners")]);
  },
  120_000,
);
