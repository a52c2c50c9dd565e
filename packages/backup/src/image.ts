/** A snapshot file of etcd, as its rows. */

import { ImageFile, ImageReader, type ReadTask } from "@etcd-ts/bbolt";
import type { CheckedFile } from "./checksum.js";

/** Both views stay as they are. A promise is waited for before the next row. */
export type RowVisitor = (key: Uint8Array, value: Uint8Array) => Promise<unknown> | undefined;

export class Image {
  readonly #file: CheckedFile;
  readonly #bytes: ImageFile;
  readonly #reader: ImageReader;

  private constructor(file: CheckedFile, bytes: ImageFile, reader: ImageReader) {
    this.#file = file;
    this.#bytes = bytes;
    this.#reader = reader;
  }

  /** Takes over the file. Rejects with `ImageFormatError`. */
  static async open(file: CheckedFile): Promise<Image> {
    try {
      const bytes = new ImageFile(file, file.sizeBytes);
      const open = ImageReader.open((offset, length) => bytes.read(offset, length));
      return new Image(file, bytes, await done(open, bytes));
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Visits the rows in the order of their keys. */
  async eachRow(bucket: string, visit: RowVisitor): Promise<void> {
    for (const row of this.#reader.rows(bucket)) {
      const wait = row === undefined ? this.#bytes.load() : visit(...row);
      if (wait !== undefined) await wait;
    }
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

async function done<Result>(task: ReadTask<Result>, bytes: ImageFile): Promise<Result> {
  for (let step = task.next(); ; step = task.next()) {
    if (step.done === true) return step.value;
    await bytes.load();
  }
}
