import { lstatSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { explainWalError } from "../recovery-advice.js";
import { testEnv, withDirectory } from "./testing/directory.js";
import { Wal } from "./wal.js";

const metadata = Uint8Array.from([8, 1, 16, 2]);

async function reopened(directory) {
  const opened = await Wal.open(testEnv(), directory, { index: 0, term: 0 });
  await opened.wal.close();
  return opened.metadata;
}

test("a log is created behind a symbolic link, beside what a file system keeps there", () =>
  withDirectory(async (root) => {
    mkdirSync(`${root}/device/lost+found`, { recursive: true });
    symlinkSync(`${root}/device`, `${root}/link`);
    await (await Wal.create(testEnv(), `${root}/link/`, metadata)).close();
    expect([lstatSync(`${root}/link`).isSymbolicLink(), readdirSync(root)]).toEqual([true, ["device", "link"]]);
    expect(await reopened(`${root}/device`)).toEqual(metadata);
  }));

test("a creation that was cut short leaves no log, and none of its bytes in the next one", () =>
  withDirectory(async (root) => {
    const env = testEnv();
    vi.spyOn(env.disk, "rename").mockRejectedValueOnce(new Error("crash"));
    await expect(Wal.create(env, root, new Uint8Array(5000).fill(7))).rejects.toThrow("crash");
    expect(await Wal.exists(env.disk, root)).toBe(false);
    await (await Wal.create(env, root, metadata)).close();
    expect(await reopened(root)).toEqual(metadata);
    expect(readdirSync(root)).toHaveLength(1);
  }));

test("of two members with one directory, only one gets a log", () =>
  withDirectory(async (root) => {
    const results = await Promise.allSettled([1, 2].map((id) => Wal.create(testEnv(), root, Uint8Array.of(8, id))));
    const created = results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
    for (const wal of created) await wal.close();
    expect(created.map((wal) => wal.metadata)).toEqual([await reopened(root)]);
  }));

test.each(["notes.txt", "0000000000000000-0000000000000000.wal.bak"])("%s is left alone beside a new log", (name) =>
  withDirectory(async (root) => {
    writeFileSync(`${root}/${name}`, "old");
    await (await Wal.create(testEnv(), root, metadata)).close();
    expect(await reopened(root)).toEqual(metadata);
    expect(readdirSync(root)).toContain(name);
  }),
);

test("a symbolic link to a missing directory is named as such, and its target is not made", () =>
  withDirectory(async (root) => {
    symlinkSync(`${root}/unmounted`, `${root}/link`);
    const { message } = await Wal.create(testEnv(), `${root}/link`, metadata).catch(explainWalError);
    expect(message).toContain("mount its device");
    expect(message).not.toContain("replace this member");
    expect(readdirSync(root)).toEqual(["link"]);
  }));
