/** Reads a member's view of the cluster from `/debug/vars` and `/metrics`, which need neither a token nor a quorum. */

import { knownPeersIn, type Probe, type ProgressView, progressPath, samples, viewIn } from "@etcd-ts/api/internal";
import { ZonedUrl } from "@etcd-ts/grpc/internal";
import { fetchText, type MemberRequest } from "./member-request.js";

export interface EndpointProbe {
  readonly probe: Probe;
  /** Ids of the members that it knows of, connected or not. */
  readonly peers: readonly string[];
  readonly isLearner: boolean;
}

/** Never rejects. */
export async function probeEndpoint(endpoint: URL, send: MemberRequest): Promise<EndpointProbe> {
  try {
    const [variables, metrics, progress] = await Promise.all(
      ["/debug/vars", "/metrics", progressPath].map((path) => fetchText({ url: new ZonedUrl(path, endpoint), send })),
    );
    if (variables === undefined || metrics === undefined) throw new Error("/debug/vars or /metrics is not served");
    const peers = knownPeersIn(metrics);
    const isLearner = samples(metrics, "etcd_server_is_learner").length > 0;
    // Go etcd and earlier releases do not report their progress.
    const view = { ...viewIn(variables, metrics), ...(progress && { progress: JSON.parse(progress) as ProgressView }) };
    return { probe: { kind: "responded", view }, peers, isLearner };
  } catch (error) {
    const message = error instanceof Error ? error.message || String((error as NodeJS.ErrnoException).code) : "";
    return { probe: { kind: "failed", error: message }, peers: [], isLearner: false };
  }
}
