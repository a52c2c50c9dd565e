import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { withDirectory } from "../../storage/wal/testing/directory.js";
import { CommitThread } from "./commit-thread.js";

test("a thread that dies fails its request and all later ones, and can be closed", () =>
  withDirectory(async (directory) => {
    writeFileSync(`${directory}/worker.cjs`, 'throw new Error("the thread died");');
    const thread = new CommitThread(`${directory}/worker.cjs`, { directory });
    for (let i = 0; i < 2; i++) await expect(thread.request({ kind: "commit" })).rejects.toThrow("the thread died");
    await thread.close();
  }));
