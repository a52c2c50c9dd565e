/** What ends by itself: leases with their keys, and the locks and elections held with them. */

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { parseKey, showKey } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatId, formatNumber, formatSeconds } from "../basics/format.js";
import { pause } from "../basics/pause.js";
import { useConsole, useWords } from "../context.js";
import type { KeyValue } from "../gateway/api.js";
import { ActionDialog } from "../parts/action-dialog.js";
import { Failure } from "../parts/notice.js";
import { Table } from "../parts/table.js";
import { usePolled } from "../parts/use-polled.js";
import { useRechecked } from "../parts/use-rechecked.js";
import { useRequest } from "../parts/use-request.js";
import { addressOf } from "../place.js";
import { type Lease, type LeaseList, readLease, readLeases, searchedLeasesMax } from "./lease-list.js";
import type { Lock } from "./locks.js";

const pageSize = 50;
const pollMs = 3000;
/** A search reads every lease. */
const searchPollMs = 10_000;
const typingPauseMs = 250;
/** Of a lease with thousands of keys, the first are shown. */
const keysShownMax = 10;

export function LeasesPage(): JSX.Element {
  const words = useWords();
  const { api, session } = useConsole();
  const { readable, isRoot } = useCell(session.rights);
  const [limit, setLimit] = useState(pageSize);
  const [text, setText] = useState("");
  const [revoking, setRevoking] = useState<string>();
  const needle = parseKey(text);
  const { value, error, again } = usePolled<LeaseList>(
    async (before, signal) => {
      if (needle !== (before?.needle ?? "")) await pause(typingPauseMs, signal);
      return readLeases(api, { readable, limit, needle }, signal);
    },
    { pauseMs: needle === "" ? pollMs : searchPollMs },
    [api, readable, limit, needle],
  );
  // Rows come and go with their leases. They stay in place while the pointer is on its way to a Revoke button.
  const [held, setHeld] = useState<LeaseList>();
  const hold = ({ target }: Event): void =>
    setHeld(target instanceof Element && target.closest(".table .row-actions") ? (held ?? value) : undefined);
  const list = [held, value].find((each) => each?.needle === needle);
  const close = (): void => {
    setRevoking(undefined);
    setHeld(undefined);
    again();
  };
  return (
    <main class="leases page" id="main" onPointerMove={hold} onPointerLeave={() => setHeld(undefined)}>
      <h1>{words.leases}</h1>
      <p class="quiet-text">{words.leasesAre}</p>
      <div class="live-bar">
        <label class="field inline">
          <span>{words.findLease}</span>
          <input
            type="search"
            class="mono"
            value={text}
            spellcheck={false}
            onInput={({ currentTarget }) => setText(currentTarget.value)}
          />
        </label>
      </div>
      {list !== undefined && list !== value && <p class="held-notice notice past">{words.leasesHeld}</p>}
      {error !== undefined && <Failure error={error} retry={again} />}
      {list === undefined && error === undefined && <p class="quiet-text">{words.loading}</p>}
      {list !== undefined && (
        <Lists list={list} onMore={() => setLimit(limit + pageSize)} onRevoke={isRoot ? setRevoking : undefined} />
      )}
      {revoking !== undefined && <RevokeLease id={revoking} onClose={close} />}
    </main>
  );
}

interface RevokeProps {
  /** Undefined for a user who may not revoke leases. */
  readonly onRevoke: ((id: string) => void) | undefined;
}

function Lists({
  list,
  onMore,
  onRevoke,
}: RevokeProps & { readonly list: LeaseList; readonly onMore: () => void }): JSX.Element {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  const number = (value: number): string => formatNumber(value, language);
  const { locks, leases, count } = list;
  const isSearch = list.needle !== "";
  const showMore = (
    <button type="button" class="button" onClick={onMore}>
      {words.showMore}
    </button>
  );
  return (
    <>
      <section>
        <h2>{words.locks}</h2>
        {locks.length > 0 ? (
          <Locks locks={locks} onRevoke={onRevoke} />
        ) : (
          <p class="quiet-text">{isSearch ? words.noMatch : words.noLocks}</p>
        )}
        {list.hasMoreLocks && showMore}
        {!list.areAllKeysSearched && <p class="hint">{words.locksOfShown(number(leases.length), number(count))}</p>}
      </section>
      <section>
        <h2>
          {words.leases} <span class="quiet-text">{number(count)}</span>
        </h2>
        {leases.length > 0 ? (
          <LeaseTable leases={leases} onRevoke={onRevoke} />
        ) : (
          <p class="quiet-text">{isSearch ? words.noMatch : words.noLeases}</p>
        )}
        {list.hasMore && showMore}
        {isSearch && count > searchedLeasesMax && (
          <p class="hint">{words.leaseSearchPartial(number(searchedLeasesMax))}</p>
        )}
      </section>
    </>
  );
}

function RevokeCell({ id, onRevoke }: RevokeProps & { readonly id: string }): JSX.Element | null {
  const words = useWords();
  if (onRevoke === undefined) return null;
  return (
    <td class="row-actions">
      {id !== "0" && (
        <button type="button" class="link" onClick={() => onRevoke(id)}>
          {words.endLease}
        </button>
      )}
    </td>
  );
}

function Locks({ locks, onRevoke }: RevokeProps & { readonly locks: readonly Lock[] }): JSX.Element {
  const words = useWords();
  return (
    <Table columns={[words.key, words.held, words.waiting]} hasActions={onRevoke !== undefined}>
      {locks.map(({ name, count, queue: [holder, ...waiting] }) => (
        <tr key={name}>
          <th scope="row" class="mono">
            {showKey(name)}
          </th>
          <td data-label={words.held}>{holder !== undefined && <Contender entry={holder} />}</td>
          <td data-label={words.waiting}>
            {waiting.length === 0 ? (
              <span class="quiet-text">{words.nobody}</span>
            ) : (
              <ol class="ranges">
                {waiting.map((entry) => (
                  <li key={entry.key}>
                    <Contender entry={entry} />
                  </li>
                ))}
                {count > waiting.length + 1 && <li class="hint">{words.andMore(count - waiting.length - 1)}</li>}
              </ol>
            )}
          </td>
          <RevokeCell id={holder?.lease ?? "0"} onRevoke={onRevoke} />
        </tr>
      ))}
    </Table>
  );
}

/** Candidates say who they are in the key's value; for a lock there is only the lease. */
function Contender({ entry }: { readonly entry: KeyValue }): JSX.Element {
  return (
    <a class="mono" href={addressOf({ page: "key", key: entry.key })}>
      {showKey(entry.value.slice(0, 80)) || formatId(entry.lease)}
    </a>
  );
}

function LeaseTable({ leases, onRevoke }: RevokeProps & { readonly leases: readonly Lease[] }): JSX.Element {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  return (
    <Table columns={[words.lease, words.timeLeftOf, words.keysOfLease]} hasActions={onRevoke !== undefined}>
      {leases.map((lease) => (
        <tr key={lease.id}>
          <th scope="row" class="mono">
            {formatId(lease.id)}
          </th>
          <td data-label={words.timeLeftOf} class="time-left">
            {formatSeconds(lease.secondsLeft, language)}{" "}
            <span class="hint">{words.ofGranted(formatSeconds(lease.secondsGranted, language))}</span>
          </td>
          <td data-label={words.keysOfLease}>
            <LeaseKeys lease={lease} />
          </td>
          <RevokeCell id={lease.id} onRevoke={onRevoke} />
        </tr>
      ))}
    </Table>
  );
}

/** Reads the lease again, to show the keys that it has now, and once more on confirmation. */
function RevokeLease({ id, onClose }: { readonly id: string; readonly onClose: () => void }): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const { value, error, isWaiting } = useRequest((signal) => readLease(api, id, signal), [api, id]);
  const [keys, recheck] = useRechecked(value?.keys);
  const lease = value && { ...value, keys };
  return (
    <ActionDialog
      title={`${words.lease} ${formatId(id)}`}
      confirm={words.endLease}
      isDangerous
      isReady={lease !== undefined}
      act={async (_, signal) => {
        const now = await readLease(api, id, signal);
        // The member refuses to revoke a lease that has ended, and says so.
        if (now !== undefined) recheck(now.keys);
        await api.write("lease/revoke", { ID: id });
      }}
      onClose={onClose}
    >
      {error !== undefined && <Failure error={error} />}
      {lease === undefined && error === undefined && <p>{isWaiting ? words.loading : words.advice.leaseEnded}</p>}
      {lease?.keys !== undefined && <p>{words.endLeaseEffect(lease.keys.length)}</p>}
      {lease !== undefined && lease.keys?.length !== 0 && <LeaseKeys lease={lease} />}
    </ActionDialog>
  );
}

function LeaseKeys({ lease: { keys } }: { readonly lease: Lease }): JSX.Element {
  const words = useWords();
  if (keys === undefined) return <span class="quiet-text">{words.keysHidden}</span>;
  if (keys.length === 0) return <span class="quiet-text">–</span>;
  return (
    <ul class="ranges">
      {keys.slice(0, keysShownMax).map((key) => (
        <li key={key}>
          <a class="mono" href={addressOf({ page: "key", key })}>
            {showKey(key)}
          </a>
        </li>
      ))}
      {keys.length > keysShownMax && <li class="hint">{words.andMore(keys.length - keysShownMax)}</li>}
    </ul>
  );
}
