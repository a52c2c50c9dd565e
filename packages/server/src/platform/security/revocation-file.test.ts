import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { derRevocationList } from "../../../../../harness/certificates/der.js";
import { RevocationFile } from "./revocation-file.js";

test("a revocation list is parsed once for each change, which applies at once", () => {
  const path = join(mkdtempSync(join(tmpdir(), "etcd-crl-")), "list");
  onTestFinished(() => rmSync(join(path, ".."), { recursive: true }));
  const file = new RevocationFile(path);
  for (const serial of [0x11, 0x12, 0x13]) {
    writeFileSync(path, derRevocationList(1, Uint8Array.of(serial)));
    expect(file.read()).toEqual(new Set([serial.toString(16)]));
  }
  const list = file.read();
  const laterMs = Date.now() + 60_000;
  for (const nowMs of [Date.now(), laterMs, laterMs]) expect(file.read(nowMs)).toBe(list);
  writeFileSync(path, "no list");
  expect(file.read(laterMs)).toBe("x509: malformed crl");
  rmSync(path);
  expect(() => file.read(laterMs)).toThrow("ENOENT");
});
