import type { ClusterState, LastHour } from "@etcd-ts/api";
import type { JSX } from "preact";
import { useCell } from "../basics/cell.js";
import { formatBytes, formatMoment, formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { Chart } from "../parts/chart.js";
import { nameOf } from "./member-list.js";

export function HourCharts({ state }: { readonly state: ClusterState }): JSX.Element {
  const words = useWords();
  const { lastHour } = state;
  return (
    <section class="hour">
      <h2>{words.lastHour}</h2>
      {lastHour === undefined ? (
        <p class="quiet-text">{words.keepsNoFigures}</p>
      ) : lastHour.secondsAgo.length === 0 ? (
        <p class="quiet-text">{words.noLastHour}</p>
      ) : (
        <Charts state={state} lastHour={lastHour} />
      )}
    </section>
  );
}

interface ChartsProps {
  readonly state: ClusterState;
  readonly lastHour: LastHour;
}

function Charts({ state, lastHour }: ChartsProps): JSX.Element {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  const { secondsAgo, requests, peers } = lastHour;
  const kinds = ["reads", "writes", "transactions", "leases", "others"] as const;
  const number = (value: number): string => formatNumber(value < 10 ? Number(value.toPrecision(2)) : value, language);
  const roundTrips = state.members.flatMap((member) => {
    const peer = peers[member.id];
    return peer === undefined ? [] : [{ name: nameOf(member), values: peer.roundTrip }];
  });
  return (
    <div class="charts">
      <Chart
        title={words.requests}
        lines={kinds.map((kind) => ({ name: words.requestKinds[kind], values: requests[kind] }))}
        {...{ secondsAgo, show: number }}
      />
      <Chart
        title={words.disk}
        about={words.most99}
        lines={[
          { name: words.logSync, values: lastHour.logSync },
          { name: words.databaseCommit, values: lastHour.databaseCommit },
        ]}
        {...{ secondsAgo, show: formatMoment, unit: 0.001 }}
      />
      {roundTrips.length > 0 && (
        <Chart
          title={words.roundTrips}
          about={words.most99}
          lines={roundTrips}
          {...{ secondsAgo, show: formatMoment, unit: 0.001 }}
        />
      )}
      <Chart
        title={words.loopDelay}
        about={words.longest}
        lines={[{ name: words.thisMember, values: lastHour.loopDelay }]}
        {...{ secondsAgo, show: formatMoment, unit: 0.001 }}
      />
      <Chart
        title={words.entriesWaiting}
        lines={[{ name: words.entries, values: lastHour.entriesBehind }]}
        {...{ secondsAgo, show: number }}
      />
      <Chart
        title={words.databaseSize}
        lines={[
          { name: words.allocated, values: lastHour.databaseBytes },
          { name: words.inUse, values: lastHour.databaseBytesInUse },
        ]}
        {...{ secondsAgo, show: formatBytes, unit: 1024 }}
      />
    </div>
  );
}
