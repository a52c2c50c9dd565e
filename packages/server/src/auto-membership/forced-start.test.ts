import { expect, test } from "vitest";
import { withoutNeedlessForce } from "./forced-start.js";

const urlOf = (id) => `http://m${id}:1`;

/** Member 1 starts with the flag. The founders are 1 to 3, and `running` has the others' statuses by id. */
async function isForced({ voters, learners = [], running }) {
  const table = [...voters, ...learners].map((id) => ({ id, peerURLs: [urlOf(id)], isLearner: learners.includes(id) }));
  const request = async (url) => {
    const id = Object.keys(running).find((each) => urlOf(each) === url);
    if (id === undefined) return { url, kind: "silent" };
    return { url, kind: "member", id, clusterId: "a", members: JSON.stringify(table), ...running[id] };
  };
  const config = await withoutNeedlessForce({
    env: { logger: { log: () => {} } },
    config: { forceNewCluster: true, initialAdvertisePeerUrls: [{ text: urlOf(1) }] },
    join: { target: { kind: "urls", urls: [1, 2, 3].map(urlOf) } },
    size: { value: 3 },
    exchange: { request },
  });
  return config.forceNewCluster;
}

const [three, five] = [3, 5].map((length) => Array.from({ length }, (_, index) => index + 1));

test.each([
  ["the others run", { voters: three, running: { 2: {}, 3: {} } }],
  ["this member completes a quorum", { voters: three, running: { 3: {} } }],
  ["the quorum needs a member that is no founder", { voters: five, running: { 2: {}, 5: {} } }],
  ["the others have replaced this member", { voters: [2, 3, 4], running: { 2: {}, 4: {} } }],
])("the flag is ignored when %s", async (_, cluster) => {
  expect(await isForced(cluster)).toBe(false);
});

test.each([
  ["nobody responds", { voters: three, running: {} }],
  ["the others are wiped", { voters: three, running: { 2: { kind: "waiting" }, 3: { kind: "waiting" } } }],
  ["the others are quarantined", { voters: three, running: { 2: { isQuarantined: true } } }],
  ["two of five are left", { voters: five, running: { 2: {} } }],
  ["two of four are left", { voters: [1, 2, 3, 4], running: { 2: {} } }],
  ["only a learner responds", { voters: [1, 2], learners: [3], running: { 3: {} } }],
  ["this member is a learner beside one of three", { voters: [2, 3, 4], learners: [1], running: { 2: {} } }],
])("the flag counts when %s", async (_, cluster) => {
  expect(await isForced(cluster)).toBe(true);
});
