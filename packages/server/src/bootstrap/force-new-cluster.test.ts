import { EntryType } from "@etcd-ts/raft";
import { expect, test, vi } from "vitest";
import { forceNewCluster } from "./force-new-cluster.js";
import { change, emptyEntries, memberEnv } from "./testing/memory-member.js";

const numbered = (entries) => entries.map((entry, at) => ({ ...entry, term: 4, index: at + 1 }));

/** Member 1 is forced. `voters` and `learners` are those of its database, which has applied `index`. */
async function force(
  { entries = [], commit = entries.length, index = 0, voters = [1n, 2n], learners = [] },
  warnings = [],
) {
  const members = [...voters, ...learners].map((id) => ({ id, isLearner: learners.includes(id) }));
  const opened = { entries: numbered(entries), hardState: { term: 4, vote: 2n, commit }, wal: { save: vi.fn() } };
  const env = memberEnv();
  const result = await forceNewCluster(env, opened, {
    memberId: 1n,
    clusterId: 7n,
    applied: { index, members },
  });
  warnings.push(...env.logger.at("warn"));
  return { ...result, saved: opened.wal.save.mock.calls };
}

test.each([
  ["log", { commit: 2, index: 1 }],
  ["database", { commit: 1, index: 2 }],
])("saved removals of all others replace the entries after those that the %s knows as committed", async (_, known) => {
  const entries = numbered([...emptyEntries(2), ...[2n, 3n, 10n].map((id) => change("removeNode", id))]);
  const hardState = { term: 4, vote: 2n, commit: 5 };
  const result = await force({ ...known, entries: emptyEntries(7), voters: [3n, 1n, 10n], learners: [2n] });
  expect(result).toEqual({ entries, hardState, saved: [[hardState, entries.slice(2)]] });
});

test.each([
  ["adds a voter", { entries: [change("addNode", 3n)] }, [2n, 3n]],
  ["adds a learner", { entries: [change("addLearnerNode", 3n)] }, [2n, 3n]],
  ["updates a member", { entries: [change("updateNode", 2n)] }, [2n]],
  ["promotes this member", { entries: [change("addNode", 1n)], voters: [2n], learners: [1n] }, [2n]],
  ["has an uncommitted removal", { entries: [change("removeNode", 2n)], commit: 0 }, [2n]],
  ["has a removal that the database has refused", { entries: [change("removeNode", 2n)], index: 1 }, [2n]],
  [
    "has a request with the bytes of a removal",
    { entries: [{ ...change("removeNode", 2n), type: EntryType.normal }] },
    [2n],
  ],
  ["has an empty change", { entries: [{ type: EntryType.confChange }] }, [2n]],
])("exactly the other members are removed if the log %s", async (_, given, ids) => {
  const [[, removals]] = (await force(given)).saved;
  expect(removals).toMatchObject(ids.map((id) => change("removeNode", id)));
});

test("a forced start points to etcdctl recover", async () => {
  const warnings = [];
  await force({}, warnings);
  expect(warnings).toContainEqual(expect.stringContaining('"etcdctl recover"'));
});

test("nothing is written for a member that is already alone", async () => {
  expect((await force({ entries: [change("removeNode", 2n)] })).saved).toEqual([]);
});

test.each([
  ["a learner", { voters: [2n], learners: [1n] }],
  ["a learner that only the log has", { voters: [2n], entries: [change("addLearnerNode", 1n)] }],
  ["a removed member", { entries: [change("removeNode", 1n)] }],
])("%s cannot be forced", async (_, given) => {
  await expect(force(given)).rejects.toThrow("needs the data of a voting member");
});
