import { readdirSync, truncateSync } from "node:fs";
import { emptyConfState } from "@etcd-ts/raft";
import { describe, expect, test, vi } from "vitest";
import { configFromFlags } from "../config/load-config.js";
import { createNodeEnv } from "../platform/env.js";
import { describeMetadata } from "../storage/wal/metadata.js";
import { segmentName } from "../storage/wal/names.js";
import { withDirectory } from "../storage/wal/testing/directory.js";
import { loggedMetadata } from "./log-owner.js";
import { openLog } from "./open-log.js";
import { defaults, directories, logOptions, member, memberEnv, writeLog } from "./testing/memory-member.js";

const env = createNodeEnv({ logLevel: "error" });
const state = { facts: { description: "the database", applied: { index: 0, term: 0 }, knowsMember: () => false } };

function open(memberDirectory: string, walDirectory: string, memberId: bigint) {
  const options = { segmentSizeBytes: 4096, admission: { memberId, clusterId: 9n, members: [] } };
  const membership = { members: () => [], member: () => undefined, demotedIds: () => [] };
  return openLog(env, { memberDirectory, walDirectory }, configFromFlags({}).config, { ...state, membership }, options);
}

test.each(["before", "during"])("a first start that ended %s its first write is repeated under another id", (when) =>
  withDirectory(async (root) => {
    const { wal } = await open(root, `${root}/wal`, 1n);
    const { offset } = wal.syncedEnd;
    await wal.save({ term: 1, vote: 0n, commit: 1 }, [
      { index: 1, term: 1, type: 0, data: new Uint8Array(2000).fill(1) },
    ]);
    await wal.close();
    const path = `${root}/wal/${segmentName(0, 0)}`;
    truncateSync(path, when === "before" ? offset : 1024);
    truncateSync(path, 4096);
    await (await env.disk.open(`${root}/wal/0.tmp`, "write")).close();
    const again = await open(root, `${root}/wal`, 2n);
    await again.wal.close();
    expect([again.memberId, again.log.lastIndex()]).toEqual([2n, 0]);
    expect(readdirSync(`${root}/wal`)).toEqual([segmentName(0, 0)]);
  }),
);

test("the directory of a new log may be given with a trailing slash", () =>
  withDirectory(async (root) => {
    await (await open(root, `${root}/wal/`, 1n)).wal.close();
    expect(readdirSync(`${root}/wal`)).toEqual([segmentName(0, 0)]);
  }));

const urlOf = (id) => `http://m${id}:2380`;
const flagsOf = (id) => ({ name: `m${id}`, initialAdvertisePeerUrls: [{ text: urlOf(id) }] });

/** Starts member 1 on a database that has applied `index`. */
function start(
  env,
  { flags, index = 0, voters = [1n, 2n], learners = [], version = "3.6.0", isImported, ...options } = {},
) {
  const members = [...voters, ...learners].map((id) => ({
    id,
    name: `m${id}`,
    peerUrls: [urlOf(id)],
    isLearner: learners.includes(id),
  }));
  const membership = {
    demotedIds: () => [],
    members: () => members,
    member: (id) => members.find((each) => each.id === id),
    confState: () => ({ ...emptyConfState, voters, learners }),
    clusterVersion: () => version,
  };
  const facts = { ...state.facts, applied: { index, term: 0 }, knowsMember: () => true };
  const config = { ...defaults, ...flagsOf(1), initialCluster: `m1=${urlOf(1)},m2=${urlOf(2)}`, ...flags };
  return openLog(env, directories, config, { facts, membership, isImported }, { ...logOptions, ...options });
}

describe("a member with a log", () => {
  const forced = { forceNewCluster: true };

  async function envWithLog() {
    const env = memberEnv();
    await writeLog(env, { commit: 7, snapshot: { index: 5, voters: [1n, 2n] } });
    return env;
  }

  test.each([
    ["restarts", {}, { first: 6, last: 9, commit: 7 }, ["wal"]],
    ["rebuilds its database", { index: 0 }, { first: 1, last: 9, commit: 7 }, ["wal"]],
    ["is about to be forced", { flags: forced }, { first: 6, last: 9, commit: 7 }, ["wal"]],
  ])(
    "keeps its ids, its vote and its committed entries when it %s",
    async (_, given, { first, last, commit }, names) => {
      const env = await envWithLog();
      const { log, ...opened } = await start(env, { index: 6, ...given });
      expect(opened).toMatchObject({ memberId: 1n, clusterId: 7n, bootstrapPeers: undefined });
      expect([log.firstIndex(), log.lastIndex()]).toEqual([first, last]);
      expect(log.initialState().hardState).toEqual({ term: 2, vote: 1n, commit });
      expect(await env.disk.list(member)).toEqual(names);
    },
  );

  test.each([
    ["has lost records", { index: 10 }],
    ["etcd 3.5 or older", { isImported: true, version: "3.5.0" }],
    ["are inconsistent", { isImported: true, voters: [1n] }],
    ["are those of member 2", { flags: flagsOf(2) }],
  ])("leaves nothing open when it is refused with %j", async (message, given) => {
    const env = await envWithLog();
    await expect(start(env, { index: 6, ...given })).rejects.toThrow(message);
    expect(env.opened.size).toBe(0);
  });

  test.each([
    ["has more learners than --max-learners", { learners: [3n, 4n], flags: { maxLearners: 1 } }],
    ["was imported earlier", { version: "3.5.0" }],
    ["is forced", { isImported: true, flags: forced }],
  ])("may have other members in its database if it %s", async (_, given) => {
    expect((await start(await envWithLog(), { index: 6, voters: [1n], ...given })).memberId).toBe(1n);
  });

  test("is refused as another member in spite of --unsafe-rejoin", async () => {
    const flags = { ...flagsOf(2), unsafeRejoin: true };
    await expect(start(await envWithLog(), { index: 6, flags })).rejects.toThrow("are those of member 2");
  });
});

describe("a member without a log", () => {
  const existing = { initialClusterState: "existing" };

  /** Member 2 runs, and knows this member under `id` as one that has served clients. */
  function envWithPeer(id) {
    const own = `{"id":${id},"peerURLs":["${urlOf(1)}"],"clientURLs":["http://m1:2379"]}`;
    const post = async ({ url }) => {
      const text = url.endsWith("/members")
        ? `[${own},{"id":2,"peerURLs":["${urlOf(2)}"]}]`
        : '{"etcdcluster":"3.6.0"}';
      return { status: 200, headers: { "x-etcd-cluster-id": "7" }, body: Buffer.from(text) };
    };
    return { ...memberEnv(), network: { post } };
  }

  test.each([
    ["has no write-ahead log", { index: 1 }],
    ["nothing records which cluster", { flags: { join: {}, initialCluster: "" } }],
    ["discovery URL should not be set", { flags: { ...existing, discovery: {} } }],
    ["its data directory is empty", { flags: existing }],
  ])("writes nothing when it is refused with %j", async (message, given) => {
    const env = envWithPeer(1);
    await expect(start(env, given)).rejects.toThrow(message);
    expect(await env.disk.list(member)).toEqual([]);
  });

  test("gets its old id with --unsafe-rejoin", async () => {
    const opened = await start(envWithPeer(1), { flags: { ...existing, unsafeRejoin: true } });
    expect(opened).toMatchObject({ memberId: 1n, clusterId: 7n, bootstrapPeers: undefined });
  });

  test("founds the configured cluster, unless it has served that cluster before", async () => {
    const { memberId, members, bootstrapPeers } = await start(envWithPeer(1), { connectDiscovery: expect.unreachable });
    expect(members.map(({ name }) => name).sort()).toEqual(["m1", "m2"]);
    expect(bootstrapPeers.map(({ id }) => id)).toEqual(members.map(({ id }) => id));
    await expect(start(envWithPeer(memberId))).rejects.toThrow("has already been bootstrapped");
    expect((await start(envWithPeer(memberId), { flags: { initialClusterToken: "other" } })).memberId).not.toBe(
      memberId,
    );
  });

  test("may advertise other URLs than its founding has only with --join", async () => {
    const moved = { initialAdvertisePeerUrls: [{ text: urlOf(1) }, { text: urlOf(9) }] };
    await expect(start(memberEnv(), { flags: moved })).rejects.toThrow("--initial-advertise-peer-urls");
    expect((await start(memberEnv(), { flags: { ...moved, join: {} } })).members).toHaveLength(2);
  });

  test("takes the members from the discovery service if it has one", async () => {
    const rows = [
      { key: "/_etcd/registry/t/_config/size", value: "2" },
      { key: "/_etcd/registry/t/members/2", value: `m2=${urlOf(2)}`, createRevision: 2 },
    ];
    const service = {
      read: async (prefix) => ({ revision: 3, rows: rows.filter(({ key }) => key.startsWith(prefix)) }),
      write: async (key, value) => rows.push({ key, value, createRevision: 3 }),
      close: () => {},
    };
    const flags = {
      initialCluster: "",
      discovery: { token: "t" },
      initialAdvertisePeerUrls: [{ text: urlOf(1) }, { text: urlOf(9) }],
    };
    const { members } = await start(memberEnv(), { flags, connectDiscovery: () => service });
    expect(members.flatMap(({ peerUrls }) => peerUrls).sort()).toEqual([1, 2, 9].map(urlOf));
  });
});

test.each([
  [1, 7, true],
  [2, 7, false],
  [1, 8, false],
])("a first start that is repeated as member %i of cluster %i keeps its log: %s", async (id, clusterId, isKept) => {
  const env = memberEnv();
  await (await start(env, { admission: { memberId: 1n, clusterId: 7n } })).wal.close();
  const drawLogId = vi.spyOn(env.random, "bytes");
  await (await start(env, { admission: { memberId: BigInt(id), clusterId: BigInt(clusterId) } })).wal.close();
  expect(describeMetadata(await loggedMetadata(env, directories.walDirectory))).toBe(
    `member ${id} of cluster ${clusterId}`,
  );
  expect(drawLogId).toHaveBeenCalledTimes(isKept ? 0 : 1);
});

test("a log without a hard state is not begun again if the database has applied its entries", async () => {
  const env = memberEnv();
  const { wal } = await start(env, { admission: { memberId: 1n, clusterId: 7n } });
  await wal.save(undefined, [{ index: 1, term: 1, type: 0, data: undefined }]);
  await wal.close();
  const { memberId, log } = await start(env, { index: 1 });
  expect([memberId, log.lastIndex()]).toEqual([1n, 1]);
});
