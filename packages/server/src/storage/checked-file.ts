/** A small file that must be whole to be of use: one line of JSON with a format number, and a line with its CRC-32C in hexadecimal. */

import { crc32c, encodeUtf8, latin1FromBytes } from "@etcd-ts/api";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { Disk } from "../env.js";
import { replaceFile } from "./backend/directory.js";
import { readOptionalFile } from "./optional-file.js";

export interface CheckedFile {
  readonly name: string;
  /** What messages call it. */
  readonly title: string;
  /** The format that is written. All earlier ones are read. */
  readonly format: number;
  /** What to do if it is damaged. */
  readonly advice: string;
}

export function writeChecked(
  disk: Disk,
  directory: string,
  { name, format }: CheckedFile,
  fields: object,
): Promise<void> {
  const line = JSON.stringify({ format, ...fields });
  return replaceFile(disk, directory, name, latin1FromBytes(encodeUtf8(`${line}\n${checksumOf(line)}\n`)));
}

/** Rejects with `BootstrapError` if the file is damaged or of a later release. */
export async function readChecked(disk: Disk, directory: string, file: CheckedFile): Promise<object | undefined> {
  const path = `${directory}/${file.name}`;
  const bytes = await readOptionalFile(disk, path);
  if (bytes === undefined) return undefined;
  const [line = "", checksum] = new TextDecoder().decode(bytes).split("\n");
  if (checksum !== checksumOf(line)) throw new BootstrapError(`${file.title} ${path} is damaged; ${file.advice}`);
  const { format, ...fields } = JSON.parse(line) as { readonly format: number };
  if (format <= file.format) return fields;
  throw new BootstrapError(`${file.title} ${path} has format ${format}; start the release that has written it`);
}

export async function removeChecked(disk: Disk, directory: string, { name }: CheckedFile): Promise<void> {
  if (!(await disk.exists(`${directory}/${name}`))) return;
  await disk.remove(`${directory}/${name}`);
  await disk.syncDirectory(directory);
}

function checksumOf(line: string): string {
  return (crc32c(0, encodeUtf8(line)) >>> 0).toString(16);
}
