/** What lies directly in a folder, with values and sizes. */

import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { readableIn } from "../access/rights.js";
import { type ByteText, showKey } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatBytes, formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { prefixRange } from "../gateway/api.js";
import { Icon } from "../parts/icon.js";
import { Failure, Notice } from "../parts/notice.js";
import { Table } from "../parts/table.js";
import { useRequest } from "../parts/use-request.js";
import { addressOf } from "../place.js";
import { spelledOut } from "../values/spelled-out.js";
import { type FolderRow, readFolderPage } from "./folder-page.js";

export interface FolderTableProps {
  readonly prefix: ByteText;
  readonly separator: ByteText;
  readonly at: number | undefined;
  /** The table is read again when this changes, unless it has several pages or large values. */
  readonly revision: number;
  /** The folder has too many keys to be read again after each change. */
  readonly isLarge: boolean;
  readonly onRefresh: () => void;
}

const liveBytesMax = 256 * 1024;

export function FolderTable({ prefix, separator, at, revision, isLarge, onRefresh }: FolderTableProps): JSX.Element {
  const words = useWords();
  const { api, session } = useConsole();
  const rights = useCell(session.rights);
  const [{ earlier, from }, setStart] = useState({ earlier: [] as readonly FolderRow[], from: "\0" });
  const { value, error, isWaiting, again } = useRequest(
    async (signal) => {
      const query = { prefix, separator, ranges: readableIn(rights, prefixRange(prefix)), revision: at };
      const { rows, next } = await readFolderPage((range) => api.range(range, signal), query, from);
      return { rows: [...earlier, ...rows], next, revision };
    },
    [api, rights, from],
  );
  const { rows = earlier, next } = value ?? {};
  const bytes = rows.reduce((sum, row) => sum + (row.kind === "key" ? row.sizeBytes : 0), 0);
  const isLive = !isLarge && earlier.length === 0 && bytes <= liveBytesMax;
  // A change during a read is noticed when that read has ended.
  useEffect(() => {
    if (!isWaiting && isLive && value?.revision !== revision) again();
  }, [revision, value?.revision]);
  // Revisions have up to 15 digits after a restore or a recovery.
  const longest = rows.reduce((most, row) => Math.max(most, row.kind === "key" ? row.modRevision : 0), 0);
  return (
    <section class="folder-table" style={{ "--revision-width": `${formatNumber(longest, "en").length}ch` }}>
      <h2>{words.folderContents}</h2>
      {at === undefined && !isLive && (
        <Notice kind="past">
          <p>{isLarge ? words.folderNotLive : words.tableNotLive}</p>
          <button type="button" class="button" onClick={onRefresh}>
            {words.refresh}
          </button>
        </Notice>
      )}
      {rows.length > 0 && (
        <Table columns={[words.memberName, words.value, words.size, words.revision]}>
          {rows.map((row) => (
            <Row key={row.kind === "key" ? row.key : row.prefix} row={row} prefix={prefix} at={at} />
          ))}
        </Table>
      )}
      {error !== undefined && <Failure error={error} retry={again} />}
      {isWaiting && value === undefined && <p class="quiet-text">{words.loading}</p>}
      {next !== undefined && (
        <button type="button" class="button" onClick={() => setStart({ earlier: rows, from: next })}>
          {from === next ? words.loading : words.showMore}
        </button>
      )}
    </section>
  );
}

function Row({ row, prefix, at }: { readonly row: FolderRow } & Pick<FolderTableProps, "prefix" | "at">): JSX.Element {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  if (row.kind === "folder") {
    return (
      <tr class="folder">
        <th scope="row">
          <a class="mono" href={addressOf({ page: "folder", prefix: row.prefix, at })}>
            {showKey(row.prefix.slice(prefix.length))}
          </a>
        </th>
        <td />
        <td />
        <td />
      </tr>
    );
  }
  const { key, content, preview, sizeBytes } = row;
  const note = { text: words.emptyShort, binary: words.binaryValue, kubernetes: words.looks.kubernetes }[content];
  return (
    <tr>
      <th scope="row">
        <a class="mono" href={addressOf({ page: "key", key, at })}>
          {showKey(key.slice(prefix.length)) || showKey(key)}
        </a>
        {row.lease !== "0" && (
          <span role="img" title={words.hasLease} aria-label={words.hasLease}>
            <Icon name="clock" />
          </span>
        )}
      </th>
      <td data-label={words.value}>
        {preview === "" ? (
          <i class="quiet-text">{note}</i>
        ) : (
          <span class="value-preview mono">{spelledOut(preview)}</span>
        )}
      </td>
      <td data-label={words.size}>{formatBytes(sizeBytes)}</td>
      <td data-label={words.revision}>{formatNumber(row.modRevision, language)}</td>
    </tr>
  );
}
