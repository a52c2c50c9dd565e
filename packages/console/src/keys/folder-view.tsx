/** A folder: how much is in it, what changed last, and what can be done with all of it. */

import { Fragment, type JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { mayWrite, readableIn } from "../access/rights.js";
import { type ByteText, showKey } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatNumber } from "../basics/format.js";
import { covers } from "../basics/ranges.js";
import { useConsole, useWords } from "../context.js";
import { prefixRange } from "../gateway/api.js";
import { Failure, Notice } from "../parts/notice.js";
import { useRequest } from "../parts/use-request.js";
import { addressOf } from "../place.js";
import { CopyDialog } from "../transfer/copy-dialog.js";
import { ExportDialog } from "../transfer/export-dialog.js";
import { ImportDialog } from "../transfer/import-dialog.js";
import { RestoreDialog } from "../transfer/restore-dialog.js";
import { DeleteFolder } from "./delete-folder.js";
import { EmptyCluster } from "./empty-cluster.js";
import { FolderTable } from "./folder-table.js";
import { KeyPath } from "./key-path.js";
import { recentChanges } from "./recent-changes.js";
import { useThrottledRevision } from "./use-throttled-revision.js";

export interface FolderViewProps {
  readonly prefix: ByteText;
  readonly at: number | undefined;
}

type Task = "delete" | "export" | "import" | "restore" | "copy" | "rename";

/** Smaller folders are read again when the cluster has changed. */
const liveKeysMax = 1000;

export function FolderView({ prefix, at }: FolderViewProps): JSX.Element {
  const words = useWords();
  const { api, preferences, session } = useConsole();
  const language = useCell(preferences.language);
  const rights = useCell(session.rights);
  const separator = useCell(preferences.separator);
  const [task, setTask] = useState<Task>();
  const [round, setRound] = useState(0);
  // Counting a large folder is expensive, so that is done once, and again only on request or after a task.
  const count = useRequest(
    (signal) => api.count(readableIn(rights, prefixRange(prefix)), at, signal),
    [api, prefix, at, rights],
  );
  const isLarge = (count.value ?? 0) > liveKeysMax;
  const isLive = at === undefined && task === undefined && count.value !== undefined && !isLarge;
  const revision = useThrottledRevision(isLive);
  useEffect(() => {
    if (isLive) count.again();
  }, [revision]);
  const refresh = (): void => {
    setTask(undefined);
    count.again();
    setRound(round + 1);
  };
  if (readableIn(rights, prefixRange(prefix)).length === 0) return <Notice kind="plain">{words.mayReadNothing}</Notice>;
  const isAllReadable = covers(rights.readable, prefixRange(prefix));
  const isEmpty = prefix === "" && isAllReadable && count.value === 0 && at === undefined;
  if (isEmpty && rights.writable.length > 0) {
    return (
      <>
        <EmptyCluster onImport={() => setTask("import")} />
        {task === "import" && <ImportDialog prefix={prefix} onClose={refresh} />}
      </>
    );
  }
  const all = isAllReadable ? words.allKeys : words.keysYouMayRead;
  return (
    <article class="folder-view">
      {prefix === "" ? <h1>{all}</h1> : <KeyPath path={prefix} at={at} />}
      {count.error !== undefined && <Failure error={count.error} retry={count.again} />}
      {count.value !== undefined && (
        <p class="count">
          <b>{formatNumber(count.value, language)}</b> {words.keysInHere(count.value)}
          {!isAllReadable && prefix !== "" && words.thatYouMayRead}
        </p>
      )}
      <FolderActions prefix={prefix} at={at} onTask={setTask} />
      {count.value !== undefined && count.value > 0 && (
        <Fragment key={`${round} ${at} ${separator}`}>
          <FolderTable prefix={prefix} separator={separator} at={at} {...{ revision, isLarge }} onRefresh={refresh} />
          <Recent prefix={prefix} at={at} count={count.value} revision={revision} />
        </Fragment>
      )}
      {task === "restore" && at !== undefined && <RestoreFolder prefix={prefix} at={at} onClose={refresh} />}
      {task === "delete" && <DeleteFolder prefix={prefix} onClose={refresh} />}
      {task === "export" && <ExportDialog prefix={prefix} at={at} count={count.value ?? 0} onClose={refresh} />}
      {task === "import" && <ImportDialog prefix={prefix} onClose={refresh} />}
      {(task === "copy" || task === "rename") && (
        <CopyDialog mode={task} source={{ kind: "folder", name: prefix }} onClose={refresh} />
      )}
    </article>
  );
}

function RestoreFolder({
  prefix,
  at,
  onClose,
}: {
  readonly prefix: ByteText;
  readonly at: number;
  readonly onClose: () => void;
}): JSX.Element {
  const words = useWords();
  const { preferences, whereabouts } = useConsole();
  const language = useCell(preferences.language);
  return (
    <RestoreDialog
      title={words.restoreTo(prefix === "" ? undefined : showKey(prefix), formatNumber(at, language))}
      scope={{ kind: "range", range: prefixRange(prefix) }}
      revision={at}
      onRestored={() => whereabouts.go({ page: "folder", prefix })}
      onClose={onClose}
    />
  );
}

interface FolderActionsProps extends FolderViewProps {
  readonly onTask: (task: Task) => void;
}

function FolderActions({ prefix, at, onTask }: FolderActionsProps): JSX.Element {
  const words = useWords();
  const rights = useCell(useConsole().session.rights);
  const isNow = at === undefined;
  const isWritable = isNow && mayWrite(rights, prefixRange(prefix));
  return (
    <div class="actions">
      {isNow && rights.writable.length > 0 && (
        <a class="button primary" href={addressOf({ page: "new", prefix })}>
          {words.newKey}
        </a>
      )}
      {isNow && (
        <a class="button" href={addressOf({ page: "live", prefix })}>
          {words.watchThis}
        </a>
      )}
      <button type="button" class="button" onClick={() => onTask("export")}>
        {words.exportKeys}
      </button>
      {isNow && rights.writable.length > 0 && (
        <button type="button" class="button" onClick={() => onTask("import")}>
          {words.importKeys}
        </button>
      )}
      {!isNow && mayWrite(rights, prefixRange(prefix)) && (
        <button type="button" class="button" onClick={() => onTask("restore")}>
          {words.restoreFolder}
        </button>
      )}
      {isNow && prefix !== "" && rights.writable.length > 0 && covers(rights.readable, prefixRange(prefix)) && (
        <button type="button" class="button" onClick={() => onTask("copy")}>
          {words.copyActions.copy}
        </button>
      )}
      {isWritable && prefix !== "" && (
        <button type="button" class="button" onClick={() => onTask("rename")}>
          {words.copyActions.rename}
        </button>
      )}
      {isWritable && prefix !== "" && (
        <button type="button" class="button danger" onClick={() => onTask("delete")}>
          {words.deleteAll}
        </button>
      )}
    </div>
  );
}

interface RecentProps extends FolderViewProps {
  readonly count: number;
  /** It is read again when this changes. */
  readonly revision: number;
}

/** Sorting by revision makes a member read all that is in the folder. */
const sortedMax = 10_000;

function Recent({ prefix, at, count, revision: seenRevision }: RecentProps): JSX.Element | null {
  const words = useWords();
  const { api, preferences, session } = useConsole();
  const language = useCell(preferences.language);
  const rights = useCell(session.rights);
  const isAsked = count <= sortedMax;
  const recent = useRequest(
    async (signal) => (isAsked ? await recentChanges(api, readableIn(rights, prefixRange(prefix)), at, signal) : []),
    [api, prefix, at, isAsked, rights, seenRevision],
  );
  if (recent.value === undefined || recent.value.length === 0) return null;
  const when = (modRevision: number, version: number): string => {
    const revision = formatNumber(modRevision, language);
    return version === 1 ? words.createdAtRevision(revision) : words.atRevision(revision);
  };
  return (
    <section>
      <h2>{words.writtenLast}</h2>
      <ol class="recent">
        {recent.value.map(({ key, modRevision, version }) => (
          <li key={key}>
            <a class="mono" href={addressOf({ page: "key", key, at })}>
              {showKey(key.slice(prefix.length)) || showKey(key)}
            </a>
            <span class="quiet-text">{when(modRevision, version)}</span>
          </li>
        ))}
      </ol>
    </section>
  );
}
