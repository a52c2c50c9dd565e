import { expect, test } from "vitest";
import { testEnv, withDirectory } from "../storage/wal/testing/directory.js";
import { readRootPassword } from "./initial-root.js";

test("a directory in place of the password file is refused with the flag's name", () =>
  withDirectory(async (path) => {
    const reading = readRootPassword(testEnv(), { initialRootPasswordFile: path });
    await expect(reading).rejects.toThrow(`cannot use --initial-root-password-file ${path}: `);
  }));
