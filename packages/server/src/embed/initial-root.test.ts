import { expect, test } from "vitest";
import { testEnv, withDirectory } from "../storage/wal/testing/directory.js";
import { readRootPassword } from "./initial-root.js";

test("a directory in place of the password file is refused with the flag's name", () =>
  withDirectory(async (path) => {
    const reading = readRootPassword(testEnv(), { initialRootPasswordFile: path });
    await expect(reading).rejects.toThrow(`cannot use --initial-root-password-file ${path}: `);
  }));

const passwordIn = (file) =>
  readRootPassword({ disk: { readFile: async () => file } }, { initialRootPasswordFile: "f" });
const password = "é".repeat(36);

test.each(["utf8", "utf16le"])("the byte order mark of a file in %s is no part of the password", async (encoding) => {
  expect(await passwordIn(Buffer.from(`\ufeff${password}\r\n`, encoding))).toBe(password);
  await expect(passwordIn(Buffer.from(`\ufeff${password}x`, encoding))).rejects.toThrow("1 to 72 bytes");
});

test.each([
  ["Latin-1", Buffer.from("sécret", "latin1")],
  ["UTF-16 without a mark", Buffer.from("secret", "utf16le")],
])("a password in %s is refused, not misread", async (_name, file) => {
  await expect(passwordIn(file)).rejects.toThrow("save it as UTF-8");
});
