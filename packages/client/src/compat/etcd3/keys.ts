/** Keys as users write them, and the prefix that a namespace puts before them. */

import { prefixRangeEnd } from "@etcd-ts/api";
import { toBytes } from "../../keys.js";

export const emptyKey: Buffer = Buffer.alloc(0);
/** A range that ends with this key includes all keys from its start on. */
export const zeroKey: Buffer = Buffer.alloc(1);

export function toBuffer(input: string | Buffer | number): Buffer {
  return Buffer.isBuffer(input) ? input : Buffer.from(String(input));
}

/** The first key after all that start with the prefix. */
export function endOfPrefix(prefix: Buffer): Buffer {
  return Buffer.from(prefixRangeEnd(toBytes(prefix)));
}

/** All requests that name keys have these fields. */
interface KeyRange {
  key?: Buffer | undefined;
  range_end?: Buffer | undefined;
}

export class Prefix {
  readonly bytes: Buffer;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }

  key(key: string | Buffer): Buffer {
    return Buffer.concat([this.bytes, toBuffer(key)]);
  }

  /** The request with its keys below the prefix. */
  request<T extends KeyRange>(request: T): T {
    const { key, range_end: end } = request;
    if (this.bytes.length === 0) return request;
    return {
      ...request,
      ...(key === undefined ? {} : { key: this.key(key) }),
      ...(end === undefined || end.length === 0 ? {} : { range_end: this.#end(end) }),
    };
  }

  /** The key as it is named within the namespace. */
  strip(key: Buffer): Buffer {
    return key.subarray(this.bytes.length);
  }

  #end(end: Buffer): Buffer {
    return end.equals(zeroKey) ? endOfPrefix(this.bytes) : this.key(end);
  }
}

export const noPrefix: Prefix = new Prefix(emptyKey);
