import { exportKeys } from "@etcd-ts/ctl/transfer";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { readableIn } from "../access/rights.js";
import { type ByteText, showKey } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { prefixRange } from "../gateway/api.js";
import { Dialog } from "../parts/dialog.js";
import { downloadBlob } from "../parts/download.js";
import { Outcome } from "../parts/outcome.js";

export interface ExportDialogProps {
  readonly prefix: ByteText;
  readonly at: number | undefined;
  readonly count: number;
  readonly onClose: () => void;
}

/** Reads all that begins with a prefix into a file. Closing it stops that. */
export function ExportDialog({ prefix, at, count, onClose }: ExportDialogProps): JSX.Element {
  const words = useWords();
  const { api, preferences, session } = useConsole();
  const language = useCell(preferences.language);
  const [done, setDone] = useState(0);
  const [error, setError] = useState<unknown>();
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    const ranges = readableIn(session.rights.value, prefixRange(prefix));
    jsonBlob(exportKeys(api, ranges, at, signal, setDone)).then(
      (blob) => {
        downloadBlob(`${showKey(prefix).replace(/\/$/, "") || "etcd"}.json`, blob);
        onClose();
      },
      (caught: unknown) => {
        if (!signal.aborted) setError(caught);
      },
    );
    return () => controller.abort();
  }, []);
  return (
    <Dialog title={words.exporting} onClose={onClose}>
      {error !== undefined && <Outcome error={error} />}
      <progress max={count} value={done} aria-label={words.exporting} />
      <p>{words.doneOf(formatNumber(done, language), formatNumber(count, language))}</p>
      <div class="actions">
        <button type="button" class="button" onClick={onClose}>
          {words.stop}
        </button>
      </div>
    </Dialog>
  );
}

async function jsonBlob(texts: AsyncIterable<string>): Promise<Blob> {
  const parts: string[] = [];
  for await (const text of texts) parts.push(text);
  return new Blob(parts, { type: "application/json" });
}
