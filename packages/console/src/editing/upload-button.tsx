/** Takes a file's bytes as a value, whatever they are. */

import type { JSX } from "preact";
import { useRef } from "preact/hooks";
import { type ByteText, fromBytes } from "../basics/bytes.js";
import { formatBytes } from "../basics/format.js";
import { useWords } from "../context.js";
import { messageOf } from "../gateway/gateway.js";

/** The largest `--max-request-bytes` that etcd recommends. A member with a lower limit refuses the write itself. */
const uploadBytesMax = 10 * 1024 * 1024;

export interface UploadButtonProps {
  readonly onFile: (name: string, value: ByteText) => void;
  readonly onRefused: (reason: string) => void;
}

export function UploadButton({ onFile, onRefused }: UploadButtonProps): JSX.Element {
  const words = useWords();
  const input = useRef<HTMLInputElement>(null);
  const read = (file: File): void => {
    if (file.size > uploadBytesMax) return onRefused(words.uploadTooLarge(file.name, formatBytes(file.size)));
    file.arrayBuffer().then(
      (bytes) => onFile(file.name, fromBytes(new Uint8Array(bytes))),
      (error: unknown) => onRefused(`${file.name}: ${messageOf(error)}`),
    );
  };
  return (
    <>
      <button type="button" class="button" onClick={() => input.current?.click()}>
        {words.upload}
      </button>
      <input
        ref={input}
        type="file"
        hidden
        onChange={({ currentTarget }) => {
          const file = currentTarget.files?.[0];
          if (file !== undefined) read(file);
          // The same file can then be chosen again.
          currentTarget.value = "";
        }}
      />
    </>
  );
}
