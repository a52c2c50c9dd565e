/** Damages the database of a member without knowing its layout. */

import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";

/** The file of the live database. */
export function databaseFile(dataDirectory: string): string {
  const member = join(dataDirectory, "member");
  const [name = ""] = readFileSync(join(member, "CURRENT"), "utf8").trim().split(" ");
  return join(member, name, "data.mdb");
}

/** Flips a bit wherever the file has the middle of `value`, which must not be compressible. Returns the file's path. */
export function flipBitIn(dataDirectory: string, value: Uint8Array): string {
  const path = databaseFile(dataDirectory);
  const bytes = readFileSync(path);
  const middle = value.subarray(value.length >> 1, (value.length >> 1) + 12);
  if (bytes.indexOf(middle) < 0) throw new Error(`${path} does not hold the value`);
  const fd = openSync(path, "r+");
  for (let at = bytes.indexOf(middle); at >= 0; at = bytes.indexOf(middle, at + 1)) {
    writeSync(fd, Uint8Array.of((bytes[at] ?? 0) ^ 0x20), 0, 1, at);
  }
  closeSync(fd);
  return path;
}
