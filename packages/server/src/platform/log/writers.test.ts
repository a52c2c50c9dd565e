import { expect, test } from "vitest";
import { LogLines } from "../../rpc/testing/fake-call.js";
import { openAuditWriter } from "./writers.js";

test("an audit log on a full disk is reported once", async () => {
  const logger = new LogLines();
  const writer = openAuditWriter("/dev/full", logger);
  writer.write("{}\n");
  writer.flush();
  await expect.poll(() => logger.lines).not.toEqual([]);
  writer.write("{}\n");
  await writer.close();
  const fields = { error: expect.stringContaining("ENOSPC") };
  expect(logger.lines).toEqual([{ level: "warn", message: "failed to write the audit log", fields }]);
});
