/** How much of the quota the database has taken, and by what. */

import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { showKey } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatBytes, formatNumber } from "../basics/format.js";
import { allKeys, covers } from "../basics/ranges.js";
import { useConsole, useWords } from "../context.js";
import { Failure } from "../parts/notice.js";
import { Table } from "../parts/table.js";
import { addressOf } from "../place.js";
import { type FolderSizes, measureFolders } from "./folder-sizes.js";
import type { MemberStatus } from "./member-status.js";

/** Less than this is not worth a defragmentation. */
const freeBytesMin = 1 << 20;

export function Space({ status }: { readonly status: MemberStatus }): JSX.Element {
  const words = useWords();
  const { readable } = useCell(useConsole().session.rights);
  const [isMeasuring, setMeasuring] = useState(false);
  const { sizeBytes, sizeInUseBytes, quotaBytes } = status;
  const freeBytes = sizeBytes - sizeInUseBytes;
  const width = (bytes: number): { width: string } => ({ width: `${Math.min(100, (100 * bytes) / quotaBytes)}%` });
  return (
    <section class="space">
      <h2>{words.space}</h2>
      <p>{words.spaceUsed(formatBytes(sizeBytes), formatBytes(quotaBytes))}</p>
      <div class="space-bar" aria-hidden="true">
        <span class="space-used" style={width(sizeInUseBytes)} />
        <span class="space-free" style={width(freeBytes)} />
      </div>
      {freeBytes >= freeBytesMin && <p class="hint">{words.spaceFree(formatBytes(freeBytes))}</p>}
      {/* Of a part of the keys nobody learns what takes the space. */}
      {covers(readable, allKeys) && (
        <div class="actions">
          <button type="button" class="button" aria-expanded={isMeasuring} onClick={() => setMeasuring(!isMeasuring)}>
            {words.whatTakesIt}
          </button>
          <span class="hint">{words.whatTakesItCost}</span>
        </div>
      )}
      {isMeasuring && <Folders />}
    </section>
  );
}

const shownMax = 12;

function Folders(): JSX.Element {
  const words = useWords();
  const { api, preferences, session } = useConsole();
  const language = useCell(preferences.language);
  const [sizes, setSizes] = useState<FolderSizes>();
  const [error, setError] = useState<unknown>();
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    const what = { ranges: session.rights.value.readable, separator: preferences.separator.value };
    measureFolders((query) => api.range(query, signal), what, signal, setSizes).catch((caught: unknown) => {
      if (!signal.aborted) setError(caught);
    });
    return () => controller.abort();
  }, []);
  if (error !== undefined) return <Failure error={error} />;
  if (sizes === undefined) return <p class="quiet-text">{words.loading}</p>;
  const { folders, read, total, isDone } = sizes;
  const number = (value: number): string => formatNumber(value, language);
  return (
    <div class="folder-sizes">
      {!isDone && <progress max={total} value={read} aria-label={words.whatTakesIt} />}
      <p class="hint">{words.doneOf(number(read), number(total))}</p>
      <Table columns={[words.keys, words.size, words.countOfKeys]}>
        {folders.slice(0, shownMax).map(({ prefix, bytes, keys }) => (
          <tr key={prefix}>
            <th scope="row">
              <a class="mono" href={addressOf({ page: "folder", prefix })}>
                {prefix === "" ? words.inNoFolder : showKey(prefix)}
              </a>
            </th>
            <td data-label={words.size}>{formatBytes(bytes)}</td>
            <td data-label={words.countOfKeys}>{number(keys)}</td>
          </tr>
        ))}
      </Table>
    </div>
  );
}
