/** Draws a tree of keys and lets the keyboard walk it. */

import type { ComponentChildren, CSSProperties, JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { messageOf } from "../gateway/gateway.js";
import { Icon } from "../parts/icon.js";
import { VirtualRows } from "../parts/virtual-rows.js";
import { type Place, placeOf } from "../place.js";
import type { KeyTree, Row } from "./key-tree.js";

const rowHeight = 28;
/** Walking fast with the arrows asks for no value on the way. */
const settleMs = 120;

export interface TreeViewProps {
  readonly tree: KeyTree;
  readonly place: Place;
  readonly at: number | undefined;
}

export function TreeView({ tree, place, at }: TreeViewProps): JSX.Element {
  const { whereabouts } = useConsole();
  const words = useWords();
  const rows = tree.rows();
  const placeId = place.page === "key" ? `k${place.key}` : place.page === "folder" ? `f${place.prefix}` : "";
  const { cursorId, moveTo, leadsTo } = useCursor(placeId);
  const timer = useRef<ReturnType<typeof setTimeout>>(undefined);
  const indexOfCursor = (): number => rows.findIndex(({ id }) => id === cursorId.current);
  const cursor = indexOfCursor();

  const visit = (row: Row, delayMs: number): void => {
    moveTo(row.id);
    clearTimeout(timer.current);
    const to = placeOfRow(row, at);
    if (to === undefined) return;
    timer.current = setTimeout(() => {
      // The user may have opened another page meanwhile.
      if (!["key", "folder", "new"].includes(placeOf(location.hash).page)) return;
      if (row.id !== placeId) leadsTo(row.id);
      whereabouts.go(to, { replace: delayMs > 0 });
    }, delayMs);
  };
  const toggle = (row: Row): void => {
    if (row.kind !== "folder") return;
    if (row.folder.isOpen) tree.close(row.folder);
    else void tree.open(row.folder);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const from = indexOfCursor();
    const row = rows[from];
    const step = steps[event.key]?.(from, rows);
    const target = step === undefined ? undefined : landing(rows, from, step);
    if (target !== undefined) visit(target, settleMs);
    else if (row?.kind === "folder" && isToggle(event.key, row.folder.isOpen)) toggle(row);
    else return;
    event.preventDefault();
  };
  const loadRest = (first: number, last: number): void => {
    for (const row of rows.slice(first, last)) {
      if (row.kind === "rest" && row.folder.error === undefined) void tree.loadMore(row.folder);
    }
  };
  const drawn = (index: number): ComponentChildren => {
    const row = rows[index];
    if (row === undefined) return undefined;
    const onClick = (): void => {
      visit(row, 0);
      toggle(row);
    };
    return <TreeRow key={row.id} row={row} isCurrent={row.id === cursorId.current} tree={tree} onClick={onClick} />;
  };
  return (
    <VirtualRows
      {...{ count: rows.length, rowHeight, cursor, row: drawn, onSeen: loadRest }}
      attributes={{
        class: "tree",
        role: "tree",
        tabIndex: 0,
        "aria-label": words.keys,
        ...(cursor >= 0 ? { "aria-activedescendant": rowId(cursorId.current) } : {}),
        onKeyDown,
      }}
    />
  );
}

interface Cursor {
  readonly cursorId: { readonly current: string };
  readonly moveTo: (id: string) => void;
  /** The page is about to follow the cursor to this row. */
  readonly leadsTo: (id: string) => void;
}

/**
 * The row that the keyboard is at, and the page after it. Keys may be pressed faster than the page is drawn: where the
 * cursor is must not wait for that.
 */
function useCursor(placeId: string): Cursor {
  const cursorId = useRef(placeId);
  const [, redraw] = useState({});
  const moveTo = (id: string): void => {
    cursorId.current = id;
    redraw({});
  };
  const visited = useRef<string>(undefined);
  useEffect(() => {
    // The cursor has led here, and may be further already.
    if (visited.current === placeId) visited.current = undefined;
    else moveTo(placeId);
  }, [placeId]);
  const leadsTo = (id: string): void => {
    visited.current = id;
  };
  return { cursorId, moveTo, leadsTo };
}

/** Ids of elements may hold no spaces. */
function rowId(id: string): string {
  return `row-${encodeURIComponent(id)}`;
}

function placeOfRow(row: Row, at: number | undefined): Place | undefined {
  const when = at === undefined ? {} : { at };
  if (row.kind === "key") return { page: "key", key: row.leaf.entry.key, ...when };
  return row.kind === "folder" ? { page: "folder", prefix: row.folder.place.prefix, ...when } : undefined;
}

function isToggle(key: string, isOpen: boolean): boolean {
  return key === "Enter" || key === " " || (isOpen ? key === "ArrowLeft" : key === "ArrowRight");
}

/** The row at `to`, or behind it where that one stands for rows that are still on their way. */
function landing(rows: readonly Row[], from: number, to: number): Row | undefined {
  const rest = to < from ? rows.slice(0, to + 1).reverse() : rows.slice(to);
  return rest.find((row) => row.kind !== "rest");
}

/** Where a key of the keyboard leads, from a row; undefined = it does something else. */
const steps: Readonly<Record<string, (cursor: number, rows: readonly Row[]) => number | undefined>> = {
  ArrowDown: (cursor, rows) => Math.min(cursor + 1, rows.length - 1),
  ArrowUp: (cursor) => Math.max(cursor - 1, 0),
  PageDown: (cursor, rows) => Math.min(cursor + 15, rows.length - 1),
  PageUp: (cursor) => Math.max(cursor - 15, 0),
  Home: () => 0,
  End: (_, rows) => rows.length - 1,
  ArrowRight: (cursor, rows) => {
    const row = rows[cursor];
    if (row?.kind !== "folder" || !row.folder.isOpen) return undefined;
    return row.folder.children.length > 0 ? cursor + 1 : cursor;
  },
  ArrowLeft: (cursor, rows) => {
    const row = rows[cursor];
    if (row === undefined || row.depth === 0 || (row.kind === "folder" && row.folder.isOpen)) return undefined;
    return rows.findLastIndex((other, index) => index < cursor && other.depth < row.depth);
  },
};

interface TreeRowProps {
  readonly row: Row;
  readonly isCurrent: boolean;
  readonly tree: KeyTree;
  readonly onClick: () => void;
}

function TreeRow({ row, isCurrent, tree, onClick }: TreeRowProps): JSX.Element {
  const words = useWords();
  if (row.kind === "rest") {
    const { error } = row.folder;
    const retry = (): void => void tree.loadMore(row.folder);
    return (
      <div class="tree-row rest" style={indent(row)}>
        {error === undefined ? (
          <span class="quiet-text">{words.loading}</span>
        ) : (
          <>
            <span class="tree-failure" role="alert" title={messageOf(error)}>
              {messageOf(error)}
            </span>
            <button type="button" class="link" onClick={retry}>
              {words.tryAgain}
            </button>
          </>
        )}
      </div>
    );
  }
  const isFolder = row.kind === "folder";
  return (
    // biome-ignore lint/a11y/useKeyWithClickEvents: the tree as a whole takes the keys
    // biome-ignore lint/a11y/useFocusableInteractive: and has the focus, with this row as its active descendant
    <div
      id={rowId(row.id)}
      class={`tree-row ${row.kind}${isCurrent ? " current" : ""}`}
      style={indent(row)}
      role="treeitem"
      aria-level={row.depth + 1}
      aria-selected={isCurrent}
      {...(isFolder ? { "aria-expanded": row.folder.isOpen } : {})}
      onClick={onClick}
    >
      <span class={`twist${isFolder && row.folder.isOpen ? " opened" : ""}`}>{isFolder && <Icon name="open" />}</span>
      <span class="tree-label">{row.label}</span>
      <RowNote row={row} />
    </div>
  );
}

function RowNote({ row }: { readonly row: Exclude<Row, { kind: "rest" }> }): JSX.Element | null {
  const words = useWords();
  const { preferences, openedRevision } = useConsole();
  if (row.kind === "folder") {
    const { count } = row.folder;
    return count === undefined ? null : (
      <span class="tree-note">{formatNumber(count, preferences.language.value)}</span>
    );
  }
  const { key, lease, modRevision } = row.leaf.entry;
  const isFresh = openedRevision.value > 0 && modRevision > openedRevision.value;
  return (
    <span class="tree-note">
      {key === row.leaf.parent.place.prefix && words.keyNotFolder}
      {lease !== "0" && (
        <span title={words.hasLease}>
          <Icon name="clock" />
        </span>
      )}
      {isFresh && <span class="fresh" title={words.changedSinceOpened} />}
    </span>
  );
}

function indent({ depth }: Row): CSSProperties {
  return { paddingInlineStart: `${8 + depth * 16}px` };
}
