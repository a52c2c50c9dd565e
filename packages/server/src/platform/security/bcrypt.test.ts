import { createHook } from "node:async_hooks";
import { expect, onTestFinished, test } from "vitest";
import { nodeBcrypt, parallelJobs } from "./bcrypt.js";
import { BcryptThreads } from "./bcrypt-threads.js";

const bytes = (text: string) => new TextEncoder().encode(text);
const threads = [new BcryptThreads("bcryptjs"), new BcryptThreads("@node-rs/bcrypt")];

test.each(["secret", "", "pässwörd 🔑", "a\0b", "\ufeffmark", "x".repeat(72)])(
  "each implementation verifies the other's hash of %j",
  async (password) => {
    for (const other of threads) {
      const hash = await other.hash(bytes(password), 4);
      expect(hash).toMatch(/^\$2a\$04\$/);
      expect(await nodeBcrypt.verify(bytes(password), bytes(hash))).toBe(true);
      const native = bytes(await nodeBcrypt.hash(bytes(password), 4));
      expect(await other.verify(bytes(password), native)).toBe(true);
      expect(await other.verify(bytes(`!${password.slice(1)}`), native)).toBe(false);
    }
  },
);

test.each(["", "x".repeat(60), `$2a$99$${"a".repeat(53)}`])("%j matches no password", async (hash) => {
  for (const other of threads) expect(await other.verify(bytes("secret"), bytes(hash))).toBe(false);
});

test.each([
  [1, 8192, 1],
  [2, 128, 2],
  [16, 8192, 16],
  [64, 512, 4],
])("%i cores with %i MiB run %i jobs at once", (cores, mebibytes, jobs) => {
  expect(parallelJobs(cores, mebibytes * 2 ** 20)).toBe(jobs);
});

test("of five jobs at once, two use Node's pool, and three get threads that later jobs use again", async () => {
  const hash = bytes(await nodeBcrypt.hash(bytes("secret"), 4));
  const resources = [];
  const hook = createHook({ init: (_id, type) => void resources.push(type) }).enable();
  onTestFinished(() => void hook.disable());
  const passwords = ["secret", "wrong", "wrong", "secret", "wrong"];
  for (let burst = 0; burst < 2; burst++) {
    const matches = await Promise.all(passwords.map((password) => nodeBcrypt.verify(bytes(password), hash)));
    expect(matches).toEqual([true, false, false, true, false]);
    expect(resources.filter((type) => type === "WORKER")).toHaveLength(3);
  }
});
