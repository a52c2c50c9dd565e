import { expect, test } from "vitest";
import { Api } from "../gateway/api.js";
import { entryBefore, readLog } from "./history.js";
import { afterChanges, unknownKey } from "./seen-key.js";

const put = (revision, version, createRevision = 2) => ({ revision, entry: { version, createRevision } });

test("the version before a moment is known only if it is listed, or if the key was created then", () => {
  const moments = [{ revision: 9 }, put(8, 5), put(7, 4), put(4, 2)];
  const before = moments.map((moment) => entryBefore(moments, moment));
  expect(before).toEqual([moments[1].entry, moments[2].entry, "unknown", "unknown"]);
  expect(entryBefore([put(2, 1)], put(2, 1))).toBeUndefined();
  expect(entryBefore([{ revision: 9 }], { revision: 9 })).toBe("unknown");
});

test("the history of a deleted key has the value that a compaction has kept", async () => {
  const controller = new AbortController();
  const gateway = {
    call: async (_, { revision }) => ({ kvs: revision === 5 ? [{ value: btoa("kept"), mod_revision: "3" }] : [] }),
    async *stream(_, [{ create_request: request }]) {
      if (request.start_revision < 5) yield { watch_id: "1", compact_revision: "5" };
      yield { watch_id: "1", events: [{ type: "DELETE", kv: { mod_revision: "6" } }] };
      await new Promise((resolve) => setImmediate(resolve));
      controller.abort();
    },
  };
  const reports = [];
  await readLog(new Api(gateway), "a", controller.signal, (past) => reports.push(past));
  expect(reports.at(-1)).toMatchObject({
    moments: [
      { revision: 6, entry: undefined },
      { revision: 3, entry: { value: "kept" } },
    ],
    end: "compacted",
  });
});

test("when several changes arrive at once, the value before a deletion is the last one", () => {
  const seen = { ...unknownKey, current: { value: "first" } };
  const changes = [{ revision: 3, now: { value: "last" } }, { revision: 4 }];
  expect(afterChanges(seen, changes)).toMatchObject({ current: undefined, before: { value: "last" } });
  expect(afterChanges(seen, changes.slice(1)).before).toEqual({ value: "first" });
});
