/** The rules of the current history, on a store in memory and with virtual time. Only the names of backup files matter. */

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { MissingObjectError } from "../object-store.js";
import { Repository } from "../repository.js";
import { HistoryKeeper, lifeIntervalMs } from "./keeper.js";
import { LifeObserver } from "./last-life.js";
import { markOf } from "./marks.js";
import { writeOrigin } from "./objects.js";
import { chooseHistory, readStanding } from "./standing.js";
import { setCurrentHistory } from "./write-record.js";

const [a, b, c] = ["aaaaaaaa", "bbbbbbbb", "cccccccc"];
let objects;
let repository;
let production;

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ["performance", "Date"] });
  objects = new Map();
  repository = await Repository.open({
    location: "store",
    list: async () => [...objects.keys()].sort().map((name) => ({ name, sizeBytes: 1 })),
    async *get(name) {
      if (!objects.has(name)) throw new MissingObjectError(name);
      yield objects.get(name);
    },
    put: async (name, pieces) => objects.set(name, Buffer.concat(pieces)).size,
    remove: async (name) => void objects.delete(name),
    close: () => {},
  });
  addFile(a, 5);
  production = keeperOf(a);
  expect(await run(2, production)).toEqual(["current"]);
});
afterEach(() => vi.useRealTimers());

function addFile(history, index, cluster = history) {
  objects.set(`${new Date().toISOString().replace(/[-:]/g, "")}-${cluster}-${history}-${index}-full-${index}.db`, "");
}

async function revisionOf(history) {
  return (await repository.histories()).find(({ id }) => id === history).newest.last;
}

function keeperOf(history, confirm = () => revisionOf(history)) {
  return new HistoryKeeper(repository, { history, writer: "m", isRepeated: true, confirm, signal: undefined });
}

async function begin(history, cause, predecessor = undefined, cluster = history) {
  const from = (await repository.histories()).find(({ id }) => id === predecessor);
  const mark = from && cause !== "proof" ? await markOf(repository.store, from) : undefined;
  await writeOrigin(repository.store, history, { cause, predecessor, mark });
  addFile(history, 9, cluster);
  return keeperOf(history);
}

/** Returns the last verdicts. */
async function run(seconds, ...keepers) {
  const verdicts = [];
  for (let ms = 0; ms < seconds * 1000; ms += lifeIntervalMs) {
    for (const [i, keeper] of keepers.entries()) verdicts[i] = await keeper.showLife().then(() => keeper.review());
    vi.advanceTimersByTime(lifeIntervalMs);
  }
  return verdicts;
}

const restored = async () => chooseHistory("store", await readStanding(repository), undefined).id;
const refuses = () => expect(restored()).rejects.toThrow(new RegExp(`(?=.*${a})(?=.*${b}).*set-current`));
const removeHidden = () =>
  [...objects.keys()].filter((name) => name.startsWith(".")).map((name) => objects.delete(name));

test.each(["restore", "force", "proof"])(
  "a successor by %s takes over after 20 s of silence, whatever the date",
  async (cause) => {
    const successor = await begin(b, cause, a);
    await run(10, successor);
    vi.setSystemTime(Date.now() + 3_600_000);
    expect(await run(10, successor)).toEqual(["waiting"]);
    await refuses();
    vi.setSystemTime(0);
    expect([await run(2, successor), await restored()]).toEqual([["current"], b]);
    removeHidden();
    expect(await restored()).toBe(b);
  },
);

test.each([
  ["restore", () => production.showLife()],
  ["force", () => addFile(a, 6)],
  ["proof", () => production.showLife()],
  ["proof", () => addFile(a, 6)],
])("a successor by %s that has seen life becomes current only by the command", async (cause, live) => {
  const drill = await begin(b, cause, a);
  await run(10, drill)
    .then(live)
    .then(() => run(2, drill));
  expect([await run(60, keeperOf(b)), await restored()]).toEqual([["not-current"], a]);
  await setCurrentHistory(repository, b);
  expect([await run(4, production, drill), await restored()]).toEqual([["not-current", "current"], b]);
});

test("one sign of life settles a drill that was removed at once, and a copy without the record never takes it", async () => {
  await begin(b, "restore", a);
  await production.showLife();
  expect(await restored()).toBe(a);
  removeHidden();
  await refuses();
});

test("the previous leader's last shipment does not stop a successor, nor does a second loss of proof", async () => {
  const first = await begin(b, "proof", a);
  await run(4, first);
  addFile(a, 10);
  await run(4, first);
  expect([await run(22, await begin(c, "proof", b)), await restored()]).toEqual([["current"], c]);
});

test("a single backup that has lost its proof gives way to a writer that is alive", async () => {
  await begin(b, "proof", a);
  const manual = new HistoryKeeper(repository, { history: b, writer: "c", isRepeated: false, confirm: async () => 1 });
  expect(await run(2, manual)).toEqual(["waiting"]);
  await production.showLife();
  expect([await run(2, manual), await restored()]).toEqual([["not-current"], a]);
});

test.each([
  ["does not give way to the previous leader's last shipment", 2, "current", b],
  ["gives way to a file that comes later", 10, "not-current", a],
])("a single backup in a history that waits %s", async (_, seconds, verdict, history) => {
  const leader = await begin(b, "proof", a);
  const manual = new HistoryKeeper(repository, { history: b, writer: "c", isRepeated: false, confirm: async () => 1 });
  await run(seconds, manual);
  addFile(a, 10);
  await run(2, manual);
  expect([await run(22, leader), await restored()]).toEqual([[verdict], history]);
});

test("a successor that waits overwrites its sign of life once in a round", async () => {
  const successor = await begin(b, "restore", a);
  const put = vi.spyOn(repository.store, "put");
  await run(10, successor);
  expect(put).toHaveBeenCalledTimes(5);
});

test("an outage of the store is not silence", async () => {
  const drill = await begin(b, "restore", a);
  await run(18, drill);
  vi.spyOn(repository.store, "put").mockRejectedValueOnce(new Error("denied"));
  await expect(drill.showLife()).rejects.toThrow("denied");
  await run(10, drill);
  vi.advanceTimersByTime(600_000);
  expect(await run(2, drill)).toEqual(["waiting"]);
});

test("a member without a quorum shows no life", async () => {
  const forced = await begin(b, "force", a);
  expect(
    await run(
      24,
      keeperOf(a, async () => undefined),
      forced,
    ),
  ).toEqual(["not-current", "current"]);
});

test("a history that was taken for dead and comes back makes restores refuse, also two records later", async () => {
  await run(22, await begin(b, "restore", a));
  const drill = await begin(c, "proof", b);
  await run(22, drill);
  expect(await run(60, production, drill)).toEqual(["undecided", "undecided"]);
  await refuses();
  await setCurrentHistory(repository, a);
  expect([await run(60, drill), await restored()]).toEqual([["not-current"], a]);
});

test("neither of two successors takes over", async () => {
  expect(await run(60, await begin(b, "restore", a), await begin(c, "restore", a))).toEqual(["undecided", "undecided"]);
});

test.each([
  ["other", "not-current", "current"],
  ["unknown", "undecided", "current"],
  ["fork", "undecided", "undecided"],
])("a history with the cause %s is %s, and a living production is then %s", async (cause, own, ofProduction) => {
  expect([await run(60, await begin(b, cause)), await run(2, production)]).toEqual([[own], [ofProduction]]);
});

test("the command wins against a record that arrives late", async () => {
  const before = new Map(objects);
  await run(22, await begin(b, "restore", a));
  const late = [...objects].find(([name]) => name.startsWith(".current") && !before.has(name));
  objects.delete(late[0]);
  await setCurrentHistory(repository, a);
  objects.set(...late);
  expect(await restored()).toBe(a);
  await expect(setCurrentHistory(repository, c)).rejects.toThrow(`no full backup of history "${c}"`);
});

test("a successor that 1.0.0 has begun is undecided until a later leader has waited", async () => {
  addFile(b, 9);
  await repository.recordSuccession(b, a);
  await refuses();
  expect(await run(22, keeperOf(b))).toEqual(["current"]);
});

test.each([
  ["a damaged record", () => objects.set(`.current-1-${a}`, Buffer.from("{"))],
  ["two records with one number", () => objects.set(`.current-1-${b}`, objects.get(`.current-1-${a}`))],
  ["a record whose history is gone", () => objects.set(`.current-2-${c}`, objects.get(`.current-1-${a}`))],
])("%s makes a restore refuse", async (_, damage) => {
  await begin(b, "other");
  damage();
  await refuses();
});

test("a store in which only hidden files are left is empty", async () => {
  for (const name of objects.keys()) if (!name.startsWith(".")) objects.delete(name);
  addFile(b, 1);
  expect(await run(2, keeperOf(b))).toEqual(["current"]);
});

test("of two leaders that begin in an empty store, the one that stays is current", async () => {
  removeHidden();
  addFile(b, 6);
  const options = { history: b, writer: "m", isRepeated: true, isFirst: true, confirm: async () => 1 };
  expect([await run(2, new HistoryKeeper(repository, options)), await restored()]).toEqual([["current"], b]);
});

const firstKeeperOf = (history, isRepeated) =>
  new HistoryKeeper(repository, { history, writer: "m", isRepeated, isFirst: true, confirm: async () => 1 });

test.each([true, false])("writers whose first records tie set nothing aside (repeated: %s)", async (isRepeated) => {
  removeHidden();
  addFile(b, 6);
  const keepers = [firstKeeperOf(a, true), firstKeeperOf(b, isRepeated)];
  expect(await Promise.all(keepers.map((keeper) => keeper.review()))).toEqual(["undecided", "undecided"]);
  const { records, aside } = await readStanding(repository);
  expect([records.map(({ number }) => number), [...aside]]).toEqual([[1, 1], []]);
  await setCurrentHistory(repository, a);
  expect(await run(2, ...keepers)).toEqual(["current", "not-current"]);
});

test("a restore does not prefer a single backup to a leader that began at the same time", async () => {
  removeHidden();
  addFile(b, 6, a);
  expect(await firstKeeperOf(b, false).settle()).toBe("undecided");
  expect(await run(60, firstKeeperOf(a, true))).toEqual(["undecided"]);
  const next = new HistoryKeeper(repository, { history: b, writer: "c", isRepeated: false, confirm: async () => 1 });
  expect(await next.settle()).toBe("undecided");
  await refuses();
});

test.each([
  ["the previous leader's last shipment", () => {}, "current", b],
  ["a predecessor that stays alive", () => production.showLife(), "not-current", a],
])("a successor finds %s only after an outage of the store", async (_, goOn, verdict, history) => {
  const successor = await begin(b, "proof", a);
  await run(2, successor);
  addFile(a, 10);
  vi.advanceTimersByTime(60_000);
  expect(await run(2, successor)).toEqual(["waiting"]);
  await goOn();
  expect([await run(22, successor), await restored()]).toEqual([[verdict], history]);
});

test("a copy that finds a new sign of life after an outage of the store does not take over", async () => {
  const copy = await begin(b, "proof", a);
  await run(2, copy);
  vi.advanceTimersByTime(600_000);
  await production.showLife();
  expect([await run(30, copy), await restored()]).toEqual([["not-current"], a]);
});

/** Release 1.0.0 writes no origin and no sign of life. The leader sets the history aside. */
async function beginByOldTimer() {
  addFile(b, 5, a);
  await repository.recordSuccession(b, a);
  expect([await run(2, production), await restored()]).toEqual([["current"], a]);
}

test.each([a, b])("a leader of 1.0.0 in a history that was set aside causes a refusal, until %s is set", async (id) => {
  await beginByOldTimer();
  addFile(b, 7, a);
  await refuses();
  expect(await run(60, production, keeperOf(b))).toEqual(["undecided", "undecided"]);
  await setCurrentHistory(repository, id);
  expect(await restored()).toBe(id);
  addFile(id === a ? b : a, 8, a);
  await refuses();
});

test("a timer's history is ahead of the leader's only until its next shipment", async () => {
  await beginByOldTimer();
  addFile(b, 7, a);
  expect([await run(2, production), production.isReviewDue]).toEqual([["undecided"], true]);
  expect([await run(2, production), production.isReviewDue]).toEqual([["undecided"], false]);
  addFile(a, 7);
  expect([await run(2, production), await restored()]).toEqual([["current"], a]);
});

test("a successor does not take over while another history has later revisions", async () => {
  await beginByOldTimer();
  addFile(b, 20, a);
  expect(await run(60, await begin(c, "proof", a, a))).toEqual(["undecided"]);
  await setCurrentHistory(repository, c);
  expect(await restored()).toBe(c);
});

test("an emptied cluster that overtakes the current history causes a refusal", async () => {
  await writeOrigin(repository.store, b, { cause: "other" });
  addFile(b, 5, a);
  expect(await restored()).toBe(a);
  addFile(b, 6, a);
  await refuses();
});

test.each([
  ["a restored copy", () => begin(b, "restore", a, a)],
  ["a forced copy", () => begin(b, "force", a, a)],
  ["a copy of an older history", () => begin(b, "unknown", c, a)],
  ["a forced copy that has lost its proof", () => begin(c, "force", a, a).then(() => begin(b, "proof", c, a))],
  ["a copy with its own cluster id and no origin", () => addFile(b, 9)],
])("%s may have any revisions", async (_, copy) => {
  await copy();
  await run(2, production);
  addFile(b, 1_000_000_000, (await repository.histories()).find(({ id }) => id === b).clusterId.toString(16));
  expect([await run(2, production), await restored()]).toEqual([["current"], a]);
});

test("a history that comes from the current one is no copy, although that one was restored", async () => {
  const leader = await begin(c, "restore", a);
  await run(22, leader);
  await begin(b, "proof", c, c);
  expect(await run(2, leader)).toEqual(["current"]);
  addFile(b, 10, c);
  await refuses();
});

test("a choice that release 1.1 has recorded against a history with later revisions stays valid", async () => {
  addFile(b, 9, a);
  objects.set(`.current-3-${a}`, Buffer.from(JSON.stringify({ known: [a, b], replaced: [] })));
  expect(await restored()).toBe(a);
});

/** Returns a function that turns the store into a copy which has missed all overwrites since this call. */
function startCopy() {
  const first = new Map(objects);
  return () => [...first].map(([name, content]) => objects.has(name) && objects.set(name, content));
}

test("a copy that has missed the overwrites takes the restored cluster's history", async () => {
  const missOverwrites = startCopy();
  addFile(a, 6);
  await run(2, production);
  await run(22, await begin(b, "restore", a));
  missOverwrites();
  expect(await restored()).toBe(b);
  await production.showLife();
  await refuses();
});

test("an old sign of life of an idle cluster looks like a new one, until the command is run on the store", async () => {
  const missOverwrites = startCopy();
  await run(2, production);
  await run(22, await begin(b, "restore", a));
  missOverwrites();
  await refuses();
  await setCurrentHistory(repository, b);
  missOverwrites();
  expect(await restored()).toBe(b);
});

test("an old sign of life does not settle a successor that waits, and a copy learns of a settled drill", async () => {
  const missOverwrites = startCopy();
  addFile(a, 6);
  await run(2, production);
  await begin(b, "restore", a);
  missOverwrites();
  await refuses();
  await run(2, production);
  missOverwrites();
  expect(await restored()).toBe(a);
});

test("a cluster that was restored from a copy which lacks the last sign of life needs the command", async () => {
  const mark = await markOf(repository.store, (await readStanding(repository)).current);
  await production.showLife();
  await writeOrigin(repository.store, b, { cause: "restore", predecessor: a, mark });
  addFile(b, 9);
  expect([await run(60, keeperOf(b)), await restored()]).toEqual([["not-current"], a]);
  await setCurrentHistory(repository, b);
  expect(await restored()).toBe(b);
});

test.each([-3600, -30, 0, 30, 3600])(
  "a writer whose clock is %i s wrong is seen to live, and to fall silent",
  async (s) => {
    vi.setSystemTime(Date.now() + s * 1000);
    const observer = new LifeObserver(repository);
    const look = async () => (await observer.look({ clusterId: 0xaaaaaaaan, clock: performance })).life;
    expect(await look()).toBe("undecided");
    for (let round = 0; round < 15; round++) {
      await run(2, production);
      expect(await look()).toBe("alive");
    }
    vi.advanceTimersByTime(19_999);
    expect(await look()).toBe("alive");
    vi.advanceTimersByTime(1);
    expect(await look()).toBe("silent");
    // Nobody has seen when this sign was written.
    await run(2, production);
    vi.advanceTimersByTime(60_000);
    expect(await look()).toBe("undecided");
    vi.advanceTimersByTime(20_000);
    expect(await look()).toBe("silent");
  },
);
