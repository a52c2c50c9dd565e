/** Reads a member's view of the cluster from `/debug/vars` and `/metrics`, which need neither a token nor a quorum. */

import {
  type ClusterReport,
  knownPeersIn,
  type MemberView,
  type Probe,
  type ProgressView,
  progressPath,
  samples,
  viewIn,
  viewsIn,
} from "@etcd-ts/api";
import { ZonedUrl } from "@etcd-ts/grpc";
import { fetchText, type MemberRequest } from "./member-request.js";

export interface EndpointProbe {
  readonly probe: Probe;
  /** Ids of the members that it knows of, connected or not. */
  readonly peers: readonly string[];
  readonly isLearner: boolean;
  /** The views in its cluster report, which say more than metrics, for example of backups. Go etcd has no report. */
  readonly relayed?: readonly MemberView[];
}

type Report = Pick<ClusterReport, "members" | "servedBy">;

const noReport: Report = { members: [], servedBy: "0" };

/** Never rejects. */
export async function probeEndpoint(endpoint: URL, send: MemberRequest): Promise<EndpointProbe> {
  try {
    const reporting = reportAt(endpoint, send);
    // The report waits as long for a silent peer as this request waits for the report, which is then ready for a second one.
    const readReport = async (): Promise<Report> => (await reporting) ?? (await reportAt(endpoint, send)) ?? noReport;
    const [variables, metrics, progress] = await Promise.all(
      ["/debug/vars", "/metrics", progressPath].map((path) => fetchText({ url: new ZonedUrl(path, endpoint), send })),
    );
    if (variables === undefined || metrics === undefined) return probeIn(await readReport());
    const peers = knownPeersIn(metrics);
    const isLearner = samples(metrics, "etcd_server_is_learner").length > 0;
    // Go etcd and earlier releases do not report their progress.
    const view = {
      ...viewIn(variables, metrics),
      backup: backupIn(metrics),
      ...(progress && { progress: JSON.parse(progress) as ProgressView }),
    };
    return { probe: { kind: "responded", view }, peers, isLearner, relayed: viewsIn(await readReport()) };
  } catch (error) {
    const message = error instanceof Error ? error.message || String((error as NodeJS.ErrnoException).code) : "";
    return { probe: { kind: "failed", error: message }, peers: [], isLearner: false };
  }
}

/** A member that has had no quorum since its start serves only the report. Throws if that lacks its view. */
function probeIn({ members, servedBy }: Report): EndpointProbe {
  const own = members.find(({ id }) => id === servedBy);
  if (own?.probe.view === undefined) throw new Error("/debug/vars or /metrics is not served");
  return { probe: own.probe, peers: members.map(({ id }) => id), isLearner: own.isLearner };
}

/** Undefined if the request has failed. */
function reportAt(endpoint: URL, send: MemberRequest): Promise<Report | undefined> {
  return fetchText({ url: new ZonedUrl("/console/cluster.json", endpoint), send })
    .then((text) => ({ ...noReport, ...(JSON.parse(text ?? "{}") as Partial<Report>) }))
    .catch(() => undefined);
}

/** A member with `--enable-console=false` has no report, but the metrics of a leader show the lag of its backup. */
function backupIn(metrics: string): MemberView["backup"] {
  const lagSeconds = Number(/^etcd_ts_backup_lag_seconds (\S+)$/m.exec(metrics)?.[1] ?? 0);
  return lagSeconds > 0
    ? { kind: "continuous", lagSeconds, isFailing: false, failures: 0, revision: 0, bytes: 0 }
    : undefined;
}
