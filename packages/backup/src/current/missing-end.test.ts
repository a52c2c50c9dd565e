import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import { Repository } from "../repository.js";
import { changes, directoryWith, full } from "../testing/backup-files.js";
import { missingEndOf } from "./missing-end.js";
import { showLife } from "./objects.js";

/** The last file has revision 5, and is of second 50. */
async function storeWith(sign) {
  const repository = await Repository.open(await directoryWith([full(3), changes(4, 5)]));
  await showLife(repository.store, "aaaaaaaa", { writer: "m", isRepeated: true, revision: 9, ...sign }, undefined);
  return { repository, history: (await repository.histories())[0] };
}

test.each([
  ["a backup that lags", { storedRevision: 5, timeMs: 900_000 }, undefined],
  ["the sign of an earlier release", { timeMs: 900_000 }, undefined],
  ["a copy that was made during a continuous backup", { storedRevision: 6, timeMs: 60_000 }, { mayBeLag: true }],
  ["minutes of a continuous backup that are gone", { storedRevision: 6, timeMs: 200_000 }, { mayBeLag: false }],
  ["a single backup that is gone", { storedRevision: 6, timeMs: 51_000, isRepeated: false }, { mayBeLag: false }],
])("whether the end is missing with %s", async (_, sign, expected) => {
  const { repository, history } = await storeWith(sign);
  expect(await missingEndOf(repository, history)).toEqual(expected && { ...expected, text: expect.any(String) });
});

test("a file that was stored after the listing is not missing", async () => {
  const { repository, history } = await storeWith({ storedRevision: 5, timeMs: 900_000 });
  const listed = { ...history, newest: history.files[0] };
  expect(await missingEndOf(repository, listed)).toBeUndefined();
  rmSync(history.newest.path);
  expect((await missingEndOf(repository, listed)).text).toContain("end at revision 3, but had reached revision 5");
});
