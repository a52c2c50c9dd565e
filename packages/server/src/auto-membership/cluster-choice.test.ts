import { expect, test } from "vitest";
import { nodeDigest } from "../platform/encoding/digest.js";
import { chooseCluster, isUnrelated } from "./cluster-choice.js";
import { clusterNameOf } from "./cluster-name.js";

const urlOf = (id) => `http://m${id}:1`;
/** The first of three founders. */
const seeker = {
  clusterName: "join:ours",
  forceId: "",
  founderCount: 3,
  otherFounders: [2, 3].map(urlOf),
  hasListened: true,
};
const member = (id, ids, more = {}) => ({
  ...{ kind: "member", url: urlOf(id), id: String(id), clusterId: "a", clusterName: "join:ours", forceId: "" },
  ...{ members: JSON.stringify(ids.map((each) => ({ id: each, peerURLs: [urlOf(each)] }))), hasLeader: true, ...more },
});
const [otherList, otherToken] = [{ clusterName: "join:other" }, { clusterName: "token:other" }];

test.each([
  ["a caller has its name", {}, [member(7, [1, 7])], [7]],
  ["a caller has no name", {}, [member(7, [1, 7], { clusterName: undefined })], [7]],
  ["a caller has another name", {}, [member(7, [1, 2, 3, 7], otherList)], []],
  ["one member of its cluster has another name", {}, [member(2, [2, 3]), member(3, [2, 3], otherToken)], [2, 3]],
  ["the cluster of its files has another name", { formerClusterId: 0xan }, [member(2, [2], otherToken)], [2]],
  ["that was forced since", { formerClusterId: 0xan }, [member(2, [2], { ...otherToken, forceId: "f" })], []],
  ["a forced copy responds too", {}, [member(2, [2], { forceId: "f" }), member(3, [1, 2, 3])], [3]],
  ["the founders run with another list", {}, [member(2, [2, 3, 4], otherList)], [2]],
  ["it has not listened for its own yet", { hasListened: false }, [member(2, [2, 3, 4], otherList)], []],
  ["its files are of another cluster than theirs", { formerClusterId: 0xbn }, [member(2, [2, 3, 4], otherList)], []],
  ["the founders run with another token", {}, [member(2, [2, 3, 4], otherToken)], []],
  ["a neighbour has one founder's URL", {}, [member(2, [2, 7], otherList), { kind: "waiting", url: urlOf(3) }], []],
])("when %s", (_, own, contacts, ids) => {
  expect(chooseCluster({ ...seeker, ...own }, contacts).map(({ id }) => Number(id))).toEqual(ids);
});

test("a stranger delays a founding only if its table has another founder", () => {
  expect(
    [
      [1, 7],
      [1, 2, 7],
    ].map((ids) => isUnrelated(seeker, member(7, ids, otherList))),
  ).toEqual([true, false]);
});

test("the name comes from a token that is not the default, or else from --join", () => {
  const name = (token, prefix, domain) => clusterNameOf(nodeDigest, token, { kind: "domain", prefix, domain });
  expect(name("etcd-cluster", "etcd", "a")).toBe(name("", "etcd", "A."));
  expect(name("t", "etcd", "a")).toBe(name("t", "etcd", "b"));
  expect(new Set([name("", "etcd", "a"), name("", "etcd", "b"), name("", "e", "a"), name("t", "etcd", "a")]).size).toBe(
    4,
  );
});

const rival = { clusterId: "b" };
const forced = { forceId: "f" };

test.each([
  ["more founders", member(7, [2, 7], { hasLeader: false }), member(8, [4, 5, 8], rival)],
  ["as many founders and a leader", member(7, [2, 7]), member(8, [2, 4, 8], { ...rival, hasLeader: false })],
  ["as many founders, a leader too, and more members", member(7, [2, 4, 7]), member(8, [2, 8], rival)],
])("of two clusters, it chooses the one with %s", (_, better, worse) => {
  expect(chooseCluster(seeker, [better, worse])).toEqual([better]);
  expect(chooseCluster(seeker, [worse, better])).toEqual([better]);
});

test.each([
  ["is not listed yet", member(4, [2, 4])],
  ["has another force id, if each lists the other", member(3, [2, 3], forced)],
])("the chosen cluster includes a member that %s", (_, other) => {
  expect(chooseCluster(seeker, [member(2, [2, 3]), other])).toContain(other);
});

test("half of the founders are too few to accept another list", () => {
  const oneOfTwo = { ...seeker, founderCount: 2, otherFounders: [urlOf(2)] };
  expect(chooseCluster(oneOfTwo, [member(2, [2], otherList)])).toEqual([]);
});

test("a waiting stranger has nothing to do with a founding", () => {
  expect(isUnrelated(seeker, { kind: "waiting", url: urlOf(7), ...otherList })).toBe(true);
});
