/** A saved snapshot: an image, and behind it its SHA-256. The sum is computed beside the work on the rows. */

import { compareBytes } from "@etcd-ts/api";
import { blockBytes, ImageFile } from "@etcd-ts/bbolt";
import { bucketNames } from "@etcd-ts/store";
import { BootstrapError } from "../../config/bootstrap-error.js";
import type { Digest, DiskFile } from "../../env.js";
import { eachImageRow, openImage, type RowSink } from "./import-image.js";

const digestBytes = 32;
const sectorBytes = 512;

export class SnapshotFile {
  readonly #file: DiskFile;
  /** Without the sum. */
  readonly #sizeBytes: number;
  /** Undefined if the sum is not checked. The sum is read in order, and the rows are not. */
  readonly #summing: { readonly bytes: ImageFile; readonly sum: ReturnType<Digest["startSha256"]> } | undefined;
  #summedBytes = 0;

  private constructor(file: DiskFile, sizeBytes: number, digest: Digest | undefined) {
    this.#file = file;
    this.#sizeBytes = sizeBytes;
    this.#summing = digest && { bytes: new ImageFile(file, sizeBytes), sum: digest.startSha256() };
  }

  /** The file stays the caller's. Rejects with `BootstrapError` if it has no sum that could be checked. */
  static async open(
    digest: Digest,
    file: DiskFile,
    { skipHashCheck }: { readonly skipHashCheck: boolean },
  ): Promise<SnapshotFile> {
    const size = await file.size();
    const hasHash = size % sectorBytes === digestBytes;
    if (!hasHash && !skipHashCheck) throw new BootstrapError("snapshot missing hash but --skip-hash-check=false");
    return new SnapshotFile(file, hasHash ? size - digestBytes : size, skipHashCheck ? undefined : digest);
  }

  /**
   * Passes all rows on, once. They count only if this resolves. If the sum is wrong, it rejects with that `BootstrapError`,
   * whatever else the damage has caused.
   */
  async eachRow(add: RowSink): Promise<void> {
    const image = new ImageFile(this.#file, this.#sizeBytes);
    let rowBytes = 0;
    try {
      await eachImageRow(image, await openImage(image), bucketNames, (bucket, key, value) => {
        rowBytes += key.length + value.length;
        const waiting = add(bucket, key, value);
        return waiting?.then(() => this.#sumUpTo(rowBytes));
      });
    } finally {
      await this.#checkSum();
    }
  }

  async #sumUpTo(offset: number): Promise<void> {
    if (this.#summing === undefined) return;
    const { bytes, sum } = this.#summing;
    while (this.#summedBytes < Math.min(offset, this.#sizeBytes)) {
      const piece = bytes.read(this.#summedBytes, blockBytes);
      if (piece === undefined) await bytes.load();
      else {
        sum.update(piece);
        this.#summedBytes += blockBytes;
      }
    }
  }

  async #checkSum(): Promise<void> {
    if (this.#summing === undefined) return;
    await this.#sumUpTo(this.#sizeBytes);
    const expected = await this.#file.read(this.#sizeBytes, digestBytes);
    const got = this.#summing.sum.finish();
    if (compareBytes(got, expected) === 0) return;
    throw new BootstrapError(`expected sha256 [${expected.join(" ")}], got [${got.join(" ")}]`);
  }
}
