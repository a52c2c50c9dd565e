import { Buffer } from "node:buffer";
import { type Base64Writer, writeBase64 } from "@etcd-ts/api";

/** From here on the runtime's own encoder, many times as fast for each byte, is worth the views it needs. */
const nativeBytesMin = 256;

export const nodeBase64Writer: Base64Writer = (bytes, from, to, target, offset) => {
  if (to - from < nativeBytesMin) return writeBase64(bytes, from, to, target, offset);
  const text = Buffer.from(bytes.buffer, bytes.byteOffset + from, to - from).toString("base64");
  return offset + Buffer.from(target.buffer, target.byteOffset, target.length).write(text, offset, "latin1");
};
