/** Bytes as hex dumps show them. */

import type { ByteText } from "../basics/bytes.js";

export const hexLineBytes = 16;

/** `00000010  6b 38 73 00 …  k8s·…`: the line that begins at offset `at`. */
export function hexLine(bytes: ByteText, at: number): string {
  const line = bytes.slice(at, at + hexLineBytes);
  const numbers = Array.from(line, (byte) => byte.charCodeAt(0).toString(16).padStart(2, "0"));
  const halves = [numbers.slice(0, 8).join(" "), numbers.slice(8).join(" ")].join("  ").padEnd(hexLineBytes * 3);
  return `${at.toString(16).padStart(8, "0")}  ${halves}  ${line.replace(/[^ -~]/g, "·")}`;
}

export function hexDump(bytes: ByteText): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += hexLineBytes) lines.push(hexLine(bytes, at));
  return lines.join("\n");
}
