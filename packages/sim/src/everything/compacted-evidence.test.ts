import { expect, test } from "vitest";
import { CompactedEvidence } from "./compacted-evidence.js";

test.each([
  ["every key was rewritten and compacted", "changes-2-5", 9, [6, 9], true],
  ["one key is left", "changes-2-5", 9, [5, 9], false],
  ["the last backup's revision can still be read", "full-5", 5, [], false],
  ["the last backup was of a new cluster", "full-1", 9, [9], false],
])("a history begins when %s", (_, file, compactRevision, revisions, isExcused) => {
  const model = { compactRevision, range: () => revisions.map((modRevision) => ({ modRevision })) };
  const evidence = new CompactedEvidence();
  evidence.stored(`20231114T221322.011Z-7dc0ffcf6f749e77-aaaaaaaa-8-${file}.pb.gz`, model);
  evidence.stored(".bbbbbbbb-origin-unknown", model);
  expect([evidence.has("aaaaaaaa"), evidence.has("bbbbbbbb")]).toEqual([false, isExcused]);
});
