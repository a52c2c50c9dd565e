/** The tree on one side, what was chosen in it on the other; on a narrow screen one of both. */

import type { JSX, RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { readableIn } from "../access/rights.js";
import { type ByteText, encodeText, parseKey } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { covers } from "../basics/ranges.js";
import { useConsole, useWords } from "../context.js";
import { prefixRange } from "../gateway/api.js";
import { Icon } from "../parts/icon.js";
import { addressOf, type Place, placeOf } from "../place.js";
import { Editor } from "./editor.js";
import { FolderView } from "./folder-view.js";
import { KeyView } from "./key-view.js";
import { SearchResults, type SearchTarget } from "./search-results.js";
import { TreeView } from "./tree-view.js";
import { useTree } from "./use-tree.js";

export type KeysPlace = Extract<Place, { page: "folder" | "key" | "new" }>;

export function KeysPage({ place }: { readonly place: KeysPlace }): JSX.Element {
  const words = useWords();
  const { whereabouts } = useConsole();
  const at = place.page === "new" ? undefined : place.at;
  const shows = place.page === "folder" ? "tree" : "detail";
  return (
    <div class="keys" data-shows={shows}>
      <TreePane place={place} at={at} />
      <main class="detail" id="main">
        {shows === "detail" && (
          <button type="button" class="button quiet back" onClick={() => whereabouts.go(folderOfPlace(place))}>
            <Icon name="back" />
            {words.keys}
          </button>
        )}
        <Detail place={place} at={at} />
      </main>
    </div>
  );
}

/** From a key back to the tree, where it stays in sight. */
function folderOfPlace(place: KeysPlace): Place {
  return { page: "folder", prefix: "", ...(place.page !== "new" && place.at !== undefined ? { at: place.at } : {}) };
}

function Detail({ place, at }: { readonly place: KeysPlace; readonly at: number | undefined }): JSX.Element {
  const words = useWords();
  const { whereabouts } = useConsole();
  // The key that the user has just written. It is kept here, because a new key's editor gives way to the key's page.
  const [written, setWritten] = useState<ByteText>();
  useEffect(() => {
    if (place.page !== "key" || place.key !== written || at !== undefined) setWritten(undefined);
  }, [place]);
  if (place.page === "folder") return <FolderView key={place.prefix} prefix={place.prefix} at={at} />;
  if (place.page === "key")
    return <KeyView name={place.key} at={at} isWritten={written === place.key} onWritten={setWritten} />;
  return (
    <article class="key-view">
      <h1>{words.newKey}</h1>
      <Editor
        key={place.prefix}
        current={undefined}
        name={place.prefix}
        address={addressOf(place)}
        onDone={(key) => {
          setWritten(key);
          whereabouts.go({ page: "key", key }, { replace: true });
        }}
        onCancel={() => history.back()}
      />
    </article>
  );
}

type FindBy = "prefix" | SearchTarget;

function TreePane({ place, at }: { readonly place: KeysPlace; readonly at: number | undefined }): JSX.Element {
  const words = useWords();
  const { preferences } = useConsole();
  const separator = useCell(preferences.separator);
  const [text, setText] = useState("");
  const [findBy, setFindBy] = useState<FindBy>("prefix");
  const input = useRef<HTMLInputElement>(null);
  const searchNames = (): void => {
    setFindBy("key");
    // The button that has the focus is about to disappear.
    input.current?.focus();
  };
  const isSearch = findBy !== "prefix" && text !== "";
  return (
    <nav class="tree-pane" aria-label={words.keys}>
      <FindField input={input} text={text} onText={setText} findBy={findBy} onFindBy={setFindBy} />
      {isSearch ? (
        <SearchResults
          needle={findBy === "key" ? parseKey(text) : encodeText(text)}
          target={findBy}
          at={at}
          place={place}
        />
      ) : (
        <Tree start={text} at={at} place={place} separator={separator} onSearchNames={searchNames} />
      )}
      <label class="separator">
        {words.foldersEndWith}
        <select
          value={separator}
          onChange={({ currentTarget }) => {
            preferences.separator.value = currentTarget.value;
          }}
        >
          {["/", ":", "."].map((each) => (
            <option key={each} value={each}>
              {each}
            </option>
          ))}
          <option value="">{words.noFolders}</option>
        </select>
      </label>
    </nav>
  );
}

interface TreeProps {
  /** What keys begin with, as it was typed. */
  readonly start: string;
  readonly at: number | undefined;
  readonly place: KeysPlace;
  readonly separator: string;
  readonly onSearchNames: () => void;
}

function Tree({ start, at, place, separator, onSearchNames }: TreeProps): JSX.Element {
  const words = useWords();
  const rights = useCell(useConsole().session.rights);
  const ranges = readableIn(rights, prefixRange(parseKey(start)));
  const tree = useTree({ prefix: "", ranges, separator, revision: at });
  const first = useRef(placeOf(location.hash));
  useEffect(() => {
    // Who comes with an address sees where in the tree it is.
    const { current } = first;
    void tree.start().then(() => (current.page === "key" ? tree.reveal(current.key) : undefined));
  }, [tree]);
  const isEmpty = tree.roots.every(
    ({ children, next, error }) => children.length === 0 && next === undefined && error === undefined,
  );
  if (!isEmpty) return <TreeView tree={tree} place={place} at={at} />;
  const isAllReadable = covers(rights.readable, prefixRange(parseKey(start)));
  if (start === "") return <p class="tree-empty">{isAllReadable ? words.noKeys : words.noReadableKeys}</p>;
  return (
    <div class="tree-empty">
      <p role="status">{isAllReadable ? words.noKeysBeginSo : words.noReadableKeys}</p>
      <button type="button" class="button" onClick={onSearchNames}>
        {words.searchWithinNames}
      </button>
    </div>
  );
}

interface FindFieldProps {
  readonly input: RefObject<HTMLInputElement | null>;
  readonly text: string;
  readonly onText: (text: string) => void;
  readonly findBy: FindBy;
  readonly onFindBy: (findBy: FindBy) => void;
}

function FindField({ input, text, onText, findBy, onFindBy }: FindFieldProps): JSX.Element {
  const words = useWords();
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent): void => {
      if (event.key !== "/" || isWriting(event.composedPath()[0])) return;
      event.preventDefault();
      input.current?.select();
    };
    addEventListener("keydown", onKeyDown);
    return () => removeEventListener("keydown", onKeyDown);
  }, []);
  return (
    <search class="find">
      <Icon name="find" />
      <input
        ref={input}
        type="search"
        class="mono"
        value={text}
        placeholder={words.findPlaceholder}
        aria-label={words.find}
        spellcheck={false}
        onInput={({ currentTarget }) => onText(currentTarget.value)}
      />
      <kbd>/</kbd>
      <select
        aria-label={words.findIn}
        value={findBy}
        onChange={({ currentTarget }) => onFindBy(currentTarget.value as FindBy)}
      >
        <option value="prefix">{words.keyBeginsWith}</option>
        <option value="key">{words.keyContains}</option>
        <option value="value">{words.valueContains}</option>
      </select>
    </search>
  );
}

function isWriting(target: EventTarget | undefined): boolean {
  return (
    target instanceof HTMLElement && (target.isContentEditable || /^(INPUT|TEXTAREA|SELECT)$/.test(target.tagName))
  );
}
