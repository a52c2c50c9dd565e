import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { Worker } from "node:worker_threads";
import { expect, onTestFinished, test, vi } from "vitest";
import { startWorker } from "../../start-worker.js";
import { ThreadOutput } from "../thread-output.js";

vi.mock("../../start-worker.js");

test("the lines that wait for a thread are written in order after it has crashed", async () => {
  const directory = mkdtempSync(`${tmpdir()}/etcd-log-thread-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  vi.mocked(startWorker).mockImplementation(() => new Worker("throw new Error('crash')", { eval: true }));
  const output = new ThreadOutput({ kind: "file", path: `${directory}/log`, rotation: undefined });
  const polling = setInterval(() => output.poll(), 5);
  onTestFinished(() => clearInterval(polling));
  const send = (line: string) => new Promise((done) => output.send({ bytes: Buffer.from(line), done }));
  await Promise.all([send("1\n"), send("2\n")]);
  await send("3\n");
  output.close();
  expect(startWorker).toHaveBeenCalledOnce();
  expect(readFileSync(`${directory}/log`, "utf8")).toBe("1\n2\n3\n");
});
