/** Keys and values as the page holds them, and as people type them. */

import { type ByteText, encodeText } from "@etcd-ts/ctl/transfer";

export {
  after,
  asFolder,
  type ByteText,
  decodeText,
  encodeText,
  fromBytes,
  prefixEnd,
  showKey,
  toBytes,
} from "@etcd-ts/ctl/transfer";

/** The reverse of `showKey`. */
export function parseKey(text: string): ByteText {
  return text
    .split(/(\\x[0-9a-fA-F]{2}|\\\\)/)
    .map((part, index) => {
      if (index % 2 === 0) return encodeText(part);
      return part === "\\\\" ? "\\" : String.fromCharCode(Number.parseInt(part.slice(2), 16));
    })
    .join("");
}
