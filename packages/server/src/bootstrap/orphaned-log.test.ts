import { describe, expect, test, vi } from "vitest";
import { MemoryDisk } from "../storage/memory/memory-disk.js";
import { testEnv } from "../storage/wal/testing/directory.js";
import { Wal } from "../storage/wal/wal.js";
import { checkOrphanedLog, findOrphanedLog, restoreObstacle } from "./orphaned-log.js";

describe("finding the log", () => {
  const directories = { dataDir: "/data", walDir: "/wal" };

  /** The log is that of member 1 of cluster 7. */
  async function envWith(...names) {
    const env = { ...testEnv(), disk: new MemoryDisk({ forgets: () => false }), logger: { log: vi.fn() } };
    for (const name of names) await env.disk.makeDirectory(`/data/member/${name}`);
    const wal = await Wal.create(env, "/wal", Uint8Array.of(8, 1, 16, 7), { segmentSizeBytes: 4096 });
    await wal.close();
    env.logger.log.mockClear();
    return env;
  }

  test("a data directory with nothing but leftovers has no data", async () => {
    const env = await envWith("LOCK", "CURRENT.tmp", "old-snap", "lmdb-x");
    const finding = "/data has no data, but /wal has the write-ahead log of member 1 of cluster 7";
    expect(await findOrphanedLog(env, directories)).toEqual({ nodeId: 1n, clusterId: 7n, finding });
    expect(env.logger.log.mock.calls).toEqual([["warn", expect.stringContaining("--wal-dir"), { finding }]]);
  });

  test.each(["CURRENT", "lmdb-12", "snap"])("a data directory with %s has data", async (name) => {
    expect(await findOrphanedLog(await envWith("LOCK", name), directories)).toBeUndefined();
  });

  test("there is none in an empty --wal-dir, and without the flag the disk is not read", async () => {
    expect(await findOrphanedLog(await envWith(), { ...directories, walDir: "/empty" })).toBeUndefined();
    expect(await findOrphanedLog({}, { dataDir: "/data" })).toBeUndefined();
  });

  test("a log whose header cannot be read has no ids", async () => {
    const env = await envWith();
    const file = await env.disk.open("/wal/0000000000000000-0000000000000000.wal", "write");
    await file.write(8, [new Uint8Array(16).fill(0x55)]);
    expect(await findOrphanedLog(env, directories)).toEqual({ finding: expect.stringMatching(/an unknown member$/) });
  });
});

const url = (id) => `http://m${id}:2380`;
const member = (id, more = {}) => ({ id, name: `m${id}`, peerURLs: [url(id)], ...more });
const voters = (count) => Array.from({ length: count }, (_, at) => member(at + 1));
/** This process is member 1 of cluster 7. */
const log = { nodeId: 1n, clusterId: 7n, finding: "the finding" };
const config = {
  walDir: "/wal",
  initialAdvertisePeerUrls: [{ text: url(1) }, { text: "http://own:2380" }],
  initialCluster: `m1=${url(1)},m2=${url(2)}`,
  initialClusterState: "new",
  restoreFrom: "/backups",
};

/** The members `running` respond with `members`. `strangers` do so too, but belong to another cluster. */
function envOf(members, running, strangers = []) {
  const post = vi.fn(async (request) => {
    const id = Number(/m(\d)/.exec(request.url)[1]);
    if (![...running, ...strangers].includes(id)) throw new Error("connection refused");
    const headers = { "x-etcd-cluster-id": running.includes(id) ? "7" : "8" };
    return { status: 200, headers, body: Buffer.from(JSON.stringify(members)) };
  });
  return { network: { post } };
}

describe("a member with --restore-from", () => {
  const withLearners = [...voters(3), member(4, { isLearner: true }), member(5, { isLearner: true })];

  test.each([
    ["nobody runs", false, envOf(voters(3), [])],
    ["one of three voters runs", false, envOf(voters(3), [2])],
    ["two of three run", true, envOf(voters(3), [2, 3])],
    ["two of four run", false, envOf(voters(4), [2, 3])],
    ["two of five run", false, envOf(voters(5), [2, 3])],
    ["three of five run", true, envOf(voters(5), [2, 3, 4])],
    ["the other of two runs", true, envOf(voters(2), [2])],
    ["one voter and the learners run", false, envOf(withLearners, [2, 4, 5])],
    ["only the learner of a sole voter runs", false, envOf([member(1), member(2, { isLearner: true })], [2])],
    ["the second voter belongs to another cluster", false, envOf(voters(3), [2], [3])],
    [
      "only this process would make a majority",
      false,
      envOf([...voters(2), member(3, { peerURLs: [url(1)] })], [1, 2]),
    ],
  ])("uses its log if %s: %s", async (_, usesLog, env) => {
    expect((await restoreObstacle(env, config, log, [url(2)])) === undefined).toBe(usesLog);
  });

  test("says what it has found, and what to do in each case", async () => {
    await expect(checkOrphanedLog(envOf([], []), config, log, async () => [])).rejects.toThrow(
      /not restored anything: the finding.*without --restore-from.*already restored.*in \/wal.*stop all members.*and start them/,
    );
  });

  test("asks for further peers only if --initial-cluster does not lead to its cluster", async () => {
    const findPeers = vi.fn(async () => [url(3)]);
    const withStranger = { ...config, initialCluster: `${config.initialCluster},m6=${url(6)}` };
    await checkOrphanedLog(envOf(voters(3), [2, 3], [6]), withStranger, log, findPeers);
    expect(findPeers).not.toHaveBeenCalled();
    await checkOrphanedLog(envOf(voters(5), [3, 4, 5], [2]), config, log, findPeers);
    await checkOrphanedLog(envOf(voters(3), [2, 3]), { ...config, initialCluster: "m1=" }, log, findPeers);
    expect(findPeers).toHaveBeenCalledTimes(2);
  });
});

describe("a member without --restore-from", () => {
  const joining = { ...config, restoreFrom: undefined, initialClusterState: "existing" };
  const successor = member(9, { name: "", peerURLs: [url(9), url(1)] });
  const check = (members, settings) =>
    checkOrphanedLog(envOf(members, [2]), settings, log, () => Promise.reject(new Error("it needs no further peers")));

  test("refuses its log if the cluster has removed its member, and expects a new one here", async () => {
    await expect(check([member(2), successor], joining)).rejects.toThrow(/the finding.*new member 9 .*in \/wal/);
  });

  test.each([
    ["it does not join", [member(2), successor], { ...joining, initialClusterState: "new" }],
    ["the cluster still lists its member", [...voters(2), successor], joining],
    ["the member at its URL has started before", [member(2), { ...successor, name: "m9" }], joining],
    ["the new member has another URL", [member(2), member(9, { name: "" })], joining],
    ["nobody responds", [], { ...joining, initialCluster: `m3=${url(3)}` }],
  ])("uses its log if %s", async (_, members, settings) => {
    await expect(check(members, settings)).resolves.toBeUndefined();
  });
});
