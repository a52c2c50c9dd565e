/** The order in which a member tries the histories. Only the names of backup files matter. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { survey } from "./candidates.js";
import { setCurrentHistory } from "./current/decide.js";
import { setAside, writeOrigin } from "./current/objects.js";
import { Repository } from "./repository.js";

const [original, copy] = ["aaaaaaaa", "bbbbbbbb"];

test.each([
  ["has written nothing", [40], undefined, [original, copy]],
  ["has fewer revisions than the original", [17, 18], undefined, [original, copy]],
  ["has as many revisions as the original", [17, 34], undefined, [original, copy]],
  ["has written beyond the original", [34, 35], undefined, [copy, original]],
  ["is the member itself", [17, 18], copy, [copy, original]],
])("the order of the histories beside a forced copy that %s", async (_, revisions, lastHistory, order) => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-candidates-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const addFile = (day, history, revision) =>
    writeFileSync(join(directory, `2026010${day}T000000.000Z-1-${history}-${revision}-full-${revision}.db`), "");
  await Repository.use(directory, {}, async (repository) => {
    addFile(1, original, 34);
    await setCurrentHistory(repository, original);
    await writeOrigin(repository.store, copy, { cause: "force", predecessor: original });
    for (const revision of revisions) addFile(2, copy, revision);
    await setAside(repository.store, copy);
    const member = { source: { clusterId: 1n, memberId: 1n } };
    const { candidates } = await survey(repository, async () => member, { member: "m", lastHistory });
    expect(candidates.map(({ history }) => history.id)).toEqual(order);
  });
});
