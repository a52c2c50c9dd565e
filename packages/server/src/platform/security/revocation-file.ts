/** A revocation list on disk. A change applies to the next connection, and is parsed once. */

import { readFileSync, statSync } from "node:fs";
import { parseRevocationList, type RevocationList } from "../../tls/revocation-list.js";

/** File times are coarse, so a file that has changed this recently may change again and keep its time. */
const timeStepMsMax = 2000;

export class RevocationFile {
  readonly #path: string;
  #known: { readonly bytes: Buffer; readonly list: RevocationList } | undefined;
  /** While the file has this identity, size and times, it is not read. */
  #version: string | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  /** Throws when the file cannot be read. */
  read(nowMs: number = Date.now()): RevocationList {
    const { dev, ino, size, mtimeMs, ctimeMs } = statSync(this.#path);
    const version = [dev, ino, size, mtimeMs, ctimeMs].join();
    if (this.#known !== undefined && version === this.#version) return this.#known.list;
    const bytes = readFileSync(this.#path);
    if (this.#known?.bytes.equals(bytes) !== true) this.#known = { bytes, list: parseRevocationList(bytes) };
    this.#version = nowMs - ctimeMs > timeStepMsMax ? version : undefined;
    return this.#known.list;
  }
}
