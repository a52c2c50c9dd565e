/** What ends by itself: leases with their keys, and the locks and elections held with them. */

import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { showKey } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatId, formatNumber, formatSeconds } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import type { KeyValue } from "../gateway/api.js";
import { ActionDialog } from "../parts/action-dialog.js";
import { Failure } from "../parts/notice.js";
import { Table } from "../parts/table.js";
import { useRequest } from "../parts/use-request.js";
import { addressOf } from "../place.js";
import { type Lease, readLeases } from "./lease-list.js";
import type { Lock } from "./locks.js";

const pageSize = 50;
const askMs = 3000;
/** Of a lease with thousands of keys, the first are shown. */
const keysShownMax = 10;

export function LeasesPage(): JSX.Element {
  const words = useWords();
  const { api, preferences, session } = useConsole();
  const { readable } = useCell(session.rights);
  const language = useCell(preferences.language);
  const [limit, setLimit] = useState(pageSize);
  const {
    value: list,
    error,
    isWaiting,
    again,
  } = useRequest((signal) => readLeases(api, readable, limit, signal), [api, readable, limit]);
  useEffect(() => {
    if (isWaiting) return undefined;
    const timer = setInterval(() => {
      if (!document.hidden) again();
    }, askMs);
    return () => clearInterval(timer);
  }, [isWaiting]);
  const number = (value: number): string => formatNumber(value, language);
  const showMore = (
    <button type="button" class="button" onClick={() => setLimit(limit + pageSize)}>
      {words.showMore}
    </button>
  );
  return (
    <main class="leases page" id="main">
      <h1>{words.leases}</h1>
      <p class="quiet-text">{words.leasesAre}</p>
      {error !== undefined && <Failure error={error} retry={again} />}
      {list === undefined && error === undefined && <p class="quiet-text">{words.loading}</p>}
      {list !== undefined && (
        <>
          <section>
            <h2>{words.locks}</h2>
            <Locks locks={list.locks} />
            {list.hasMoreLocks && showMore}
            {!list.areAllKeysSearched && <p class="hint">{words.locksOfShown(number(limit), number(list.count))}</p>}
          </section>
          <section>
            <h2>
              {words.leases} <span class="quiet-text">{number(list.count)}</span>
            </h2>
            <LeaseTable leases={list.leases} onChanged={again} />
            {list.count > limit && showMore}
          </section>
        </>
      )}
    </main>
  );
}

function Locks({ locks }: { readonly locks: readonly Lock[] }): JSX.Element {
  const words = useWords();
  if (locks.length === 0) return <p class="quiet-text">{words.noLocks}</p>;
  return (
    <Table columns={[words.key, words.held, words.waiting]}>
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

interface LeaseTableProps {
  readonly leases: readonly Lease[];
  readonly onChanged: () => void;
}

function LeaseTable({ leases, onChanged }: LeaseTableProps): JSX.Element {
  const words = useWords();
  const { api, preferences, session } = useConsole();
  const language = useCell(preferences.language);
  const { isRoot } = useCell(session.rights);
  const [ending, setEnding] = useState<Lease>();
  const close = (): void => {
    setEnding(undefined);
    onChanged();
  };
  if (leases.length === 0) return <p class="quiet-text">{words.noLeases}</p>;
  return (
    <>
      <Table columns={[words.lease, words.timeLeftOf, words.keysOfLease]} hasActions={isRoot}>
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
            {isRoot && (
              <td class="row-actions">
                <button type="button" class="link" onClick={() => setEnding(lease)}>
                  {words.endLease}
                </button>
              </td>
            )}
          </tr>
        ))}
      </Table>
      {ending !== undefined && (
        <ActionDialog
          title={`${words.lease} ${formatId(ending.id)}`}
          confirm={words.endLease}
          isDangerous
          act={async () => {
            await api.write("lease/revoke", { ID: ending.id });
          }}
          onClose={close}
        >
          <p>{words.endLeaseEffect(ending.keys?.length ?? 0)}</p>
        </ActionDialog>
      )}
    </>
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
