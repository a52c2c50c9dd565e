/** Who loads the member, and the quota rules that limit them. */

import { nameOf, nameOfId } from "@etcd-ts/api";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useCell } from "../basics/cell.js";
import { consoleOf } from "../cluster/member-list.js";
import { useConsole, useWords } from "../context.js";
import { Failure, Notice } from "../parts/notice.js";
import { usePolled } from "../parts/use-polled.js";
import { addressOf } from "../place.js";
import { QuotasSection } from "./quotas-section.js";
import { isNotOffered, measurementMs, measureTop, rowsMax, type Top } from "./top.js";
import { TopTables } from "./top-tables.js";

export function LoadPage(): JSX.Element {
  const words = useWords();
  const { isRoot } = useCell(useConsole().session.rights);
  // The tables of requests change their height with every measurement, so the quotas have a view of their own.
  const [view, setView] = useState<"requests" | "quotas">("requests");
  return (
    <main class="load page" id="main">
      <div class="actions">
        <h1>{words.load}</h1>
        {isRoot && (
          <fieldset class="choices" aria-label={words.showAs}>
            {(["requests", "quotas"] as const).map((each) => (
              <button type="button" key={each} aria-pressed={each === view} onClick={() => setView(each)}>
                {words.loadViews[each]}
              </button>
            ))}
          </fieldset>
        )}
      </div>
      {!isRoot ? (
        <Notice kind="plain">{words.loadNeedsRoot}</Notice>
      ) : view === "requests" ? (
        <Requests />
      ) : (
        <QuotasSection />
      )}
    </main>
  );
}

const depths = [1, 2, 3, 4, 5, 6];

function Requests(): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const [depth, setDepth] = useState(2);
  const [isPaused, setPaused] = useState(false);
  const { value: top, error } = usePolled<Top>(
    async (before, signal) => {
      const now = await measureTop(api, depth, signal);
      // A slow request is rare, and would be gone before it can be read.
      const slowest = [...(before?.slowest ?? []), ...now.slowest].sort((a, b) => b.seconds - a.seconds);
      return { ...now, slowest: slowest.slice(0, rowsMax) };
    },
    { pauseMs: 0, isPaused },
    [api, depth],
  );
  if (isNotOffered(error)) return <Notice kind="plain">{words.loadNotOffered}</Notice>;
  return (
    <>
      <Scope />
      <div class="actions">
        <button type="button" class="button" onClick={() => setPaused(!isPaused)}>
          {isPaused ? words.goOn : words.pause}
        </button>
        <label class="field inline">
          <span>{words.prefixDepth}</span>
          <select
            value={depth}
            onChange={({ currentTarget }) => {
              setDepth(Number(currentTarget.value));
              // The paused tables are those of another depth.
              setPaused(false);
            }}
          >
            {depths.map((each) => (
              <option key={each}>{each}</option>
            ))}
          </select>
        </label>
      </div>
      {isPaused && <Notice kind="past">{words.loadPaused}</Notice>}
      {error !== undefined && <Failure error={error} />}
      {error === undefined &&
        (top === undefined ? <p class="quiet-text">{words.measuring}</p> : <TopTables top={top} />)}
    </>
  );
}

/** A member measures only its own clients. */
function Scope(): JSX.Element | null {
  const words = useWords();
  const { cluster } = useCell(useConsole().session.health.state);
  if (cluster === undefined) return null;
  const { members, servedBy, isProxied } = cluster;
  const links = members.flatMap((member) => {
    const url = isProxied || member.id === servedBy || member.probe.view === undefined ? undefined : consoleOf(member);
    return url === undefined ? [] : [{ url, name: nameOf(member) }];
  });
  return (
    <div>
      <p>{words.loadScope(nameOfId(cluster, servedBy), measurementMs / 1000)}</p>
      {members.length > 1 && (
        <p class="elsewhere quiet-text">
          {words.loadElsewhere}
          {links.map(({ url, name }) => (
            <a key={url} href={url + addressOf({ page: "load" })}>
              {name}
            </a>
          ))}
          <code>etcdctl top --cluster</code>
        </p>
      )}
    </div>
  );
}
