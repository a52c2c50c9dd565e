/** Which histories a member tries, and in what order. Only the names of backup files matter. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { survey } from "./candidates.js";
import { markOf } from "./current/marks.js";
import { setAside, writeOrigin } from "./current/objects.js";
import { readStanding } from "./current/standing.js";
import { setCurrentHistory, takeOver } from "./current/write-record.js";
import { Repository } from "./repository.js";

const [original, copy] = ["aaaaaaaa", "bbbbbbbb"];

/** What can become of the copy's history. */
const fates = {
  waits: async () => {},
  "is set aside": (repository) => setAside(repository.store, copy),
  "was chosen": (repository) => setCurrentHistory(repository, copy),
  "has taken over": async (repository) => {
    const standing = await readStanding(repository);
    const silent = { id: original, ...(await markOf(repository.store, standing.current)) };
    await takeOver(repository, standing, standing.undecided[0], [silent]);
  },
};

/** The original's history ends at revision 34, with a file of `originalDay`. The copy's files are of day 2. */
async function candidatesOf({ lastHistory, isForced, revisions = [34, 35], cause = "force", fate, originalDay = 1 }) {
  const directory = mkdtempSync(join(tmpdir(), "etcd-candidates-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const addFile = (day, history, revision) =>
    writeFileSync(join(directory, `2026010${day}T000000.000Z-1-${history}-${revision}-full-${revision}.db`), "");
  return Repository.use(directory, {}, async (repository) => {
    addFile(originalDay, original, 34);
    await setCurrentHistory(repository, original);
    await writeOrigin(repository.store, copy, { cause, predecessor: original });
    for (const revision of revisions) addFile(2, copy, revision);
    await fates[fate](repository);
    const member = { source: { clusterId: 1n, memberId: 1n } };
    const { candidates } = await survey(repository, async () => member, { member: "m", lastHistory, isForced });
    return candidates.map(({ history }) => history.id);
  });
}

test.each([
  ["has written nothing", [40], [original, copy]],
  ["has fewer revisions than the original", [17, 18], [original, copy]],
  ["has as many revisions as the original", [17, 34], [original, copy]],
  ["has written beyond the original", [34, 35], [copy, original]],
])("the order for a member without an earlier backup, beside a copy that %s", async (_, revisions, order) => {
  expect(await candidatesOf({ revisions, fate: "is set aside" })).toEqual(order);
});

test.each(["force", "restore"].flatMap((cause) => Object.keys(fates).map((fate) => [cause, fate])))(
  "a copy by %s whose history %s does not go back to the original's",
  async (cause, fate) => {
    expect(await candidatesOf({ lastHistory: copy, cause, fate, originalDay: 3 })).toEqual([copy]);
  },
);

test.each([
  ["force", "is set aside", [original]],
  ["restore", "is set aside", [original]],
  ["force", "waits", [copy, original]],
  ["force", "has taken over", [copy, original]],
  ["force", "was chosen", [copy, original]],
  ["proof", "is set aside", [original, copy]],
])("the original's member beside a history with the cause %s that %s", async (cause, fate, order) => {
  expect(await candidatesOf({ lastHistory: original, cause, fate })).toEqual(order);
});

test("a last history that the store does not have rules nothing out", async () => {
  expect(await candidatesOf({ lastHistory: "cccccccc", fate: "waits" })).toEqual([copy, original]);
});

test("a drill that is forced again finds the current history, which its new one has to name", async () => {
  expect(await candidatesOf({ lastHistory: copy, isForced: true, fate: "is set aside" })).toEqual([copy, original]);
});
