/**
 * A table of non-negative integers outside V8's heap, in pages, so that growing it copies nothing. A page has 32 bits for
 * each number until one needs more; then that page alone changes to 64-bit floats.
 */

export type NumberPage = Uint32Array | Float64Array;

const narrowMax = 0xffff_ffff;

export class NumberPages {
  readonly #pageLength: number;
  readonly #pages: NumberPage[] = [];
  #sizeBytes = 0;

  /** `pageLength`: numbers in a page. */
  constructor(pageLength: number) {
    this.#pageLength = pageLength;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  page(index: number): NumberPage {
    return this.#pages[index] as NumberPage;
  }

  /** The page, made able to hold numbers up to `largest`. Earlier results of `page` for it may be stale afterwards. */
  pageFor(index: number, largest: number): NumberPage {
    const page = this.#pages[index] as NumberPage;
    if (largest <= narrowMax || page instanceof Float64Array) return page;
    const wide = new Float64Array(page);
    this.#pages[index] = wide;
    this.#sizeBytes += page.byteLength;
    return wide;
  }

  /** Appends a page of zeros. */
  addPage(): void {
    const page = new Uint32Array(this.#pageLength);
    this.#pages.push(page);
    this.#sizeBytes += page.byteLength;
  }

  /** The indexes of the other pages decrease by one. */
  dropFirstPage(): void {
    this.#sizeBytes -= this.#pages.shift()?.byteLength ?? 0;
  }
}
