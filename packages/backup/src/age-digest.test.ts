/** Damage to an encrypted file is found without the private key. */

import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { gunzipSync } from "node:zlib";
import { Decrypter, Encrypter, generateIdentity, identityToRecipient } from "age-encryption";
import { afterAll, beforeAll, expect, test } from "vitest";
import { checkDigest } from "./age-digest.js";
import { Encoding, noteIn } from "./encoding.js";

const directory = mkdtempSync(join(tmpdir(), "etcd-age-"));
const identity = await generateIdentity();
const recipient = await identityToRecipient(identity);
const check = (...pieces: Uint8Array[]) => checkDigest(Readable.from(pieces));
let file: Buffer;

beforeAll(async () => {
  writeFileSync(join(directory, "plain"), "content");
  const encoding = await Encoding.open({ recipients: [recipient] });
  file = await buffer(encoding.encode(join(directory, "plain"), Buffer.from("note"), join(directory, "part")));
});
afterAll(() => rmSync(directory, { recursive: true }));

test("age decrypts a file with a digest, and its note is readable", async () => {
  const decrypter = new Decrypter();
  decrypter.addIdentity(identity);
  expect(`${gunzipSync(await decrypter.decrypt(file))}`).toBe("content");
  expect(`${await noteIn(Readable.from([file]))}`).toBe("note");
  expect(readdirSync(directory)).toEqual(["plain"]);
});

test("every truncation and every changed byte is found, however the file is split", async () => {
  for (const [at, byte] of file.entries()) {
    const [before, after] = [file.subarray(0, at), file.subarray(at + 1)];
    const withByte = (value: number) => check(before, Uint8Array.of(value), after);
    const results = [await withByte(byte), await withByte(byte ^ 1), await check(before)];
    expect(results, `byte ${at}`).toEqual(["matches", "differs", "differs"]);
  }
});

test("a file of an earlier release is not taken for damaged", async () => {
  const encrypter = new Encrypter();
  encrypter.addRecipient(recipient);
  expect(await check(await encrypter.encrypt("content"))).toBe("unknown");
});
