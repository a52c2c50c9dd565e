import { readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { withDirectory } from "../../storage/wal/testing/directory.js";
import { selfSignedFiles } from "./self-signed.js";

test("a key is kept, unless a full disk has left it empty", () =>
  withDirectory(async (directory) => {
    const key = async () => {
      const { keyFile } = await selfSignedFiles({} as never, directory, [{ host: "localhost" }], 1, { log() {} });
      return readFileSync(keyFile, "utf8");
    };
    expect(await key()).toBe(await key());
    writeFileSync(`${directory}/key.pem`, "");
    expect(await key()).toContain("PRIVATE KEY");
  }));
