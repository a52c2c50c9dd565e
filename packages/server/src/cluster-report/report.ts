/**
 * `/console/cluster.json`: what every member says about itself, collected without consensus, so that it is available
 * during an outage. Members and `etcd console` both serve it. `api/src/diagnosis/cluster-state.ts` has its types.
 *  No user can sign in without a quorum, so the report needs no token. It holds only what each member's `/metrics` and
 *  `/debug/vars` show to everyone, the code of a failed backup, the issuers of its certificates, and digests of its CA
 *  files and revocation lists. Names and URLs are included only where the member
 *  list is open to the caller.
 */

import type { ClusterReport, Probe } from "@etcd-ts/api";

/** How long a member has to respond. The page waits longer for the whole report. */
export const probeTimeoutMs = 2000;

export function redacted(report: ClusterReport): ClusterReport {
  const members = report.members.map(({ id, isLearner, probe }) => ({
    ...{ id, isLearner, name: "", peerUrls: [], clientUrls: [] },
    probe: redactedProbe(probe),
  }));
  return { ...report, isRedacted: true, members };
}

function redactedProbe(probe: Probe): Probe {
  // An error with a code is a fixed sentence that names nothing.
  if (probe.kind === "failed") return probe.code === undefined ? { ...probe, error: "" } : probe;
  if (probe.kind !== "responded" || probe.view?.autoMembership === undefined) return probe;
  const { autoMembership } = probe.view;
  const steps = autoMembership.steps.map((step) => ({ ...step, name: "" }));
  return { ...probe, view: { ...probe.view, autoMembership: { ...autoMembership, steps } } };
}

/** Callers share a result while it is pending and for `ms` afterwards, so that requests cannot multiply the probes. */
export function shared<Result>(now: () => number, ms: number, compute: () => Promise<Result>): () => Promise<Result> {
  let result: Promise<Result> | undefined;
  let expiresAt = 0;
  return () => {
    if (result === undefined || now() >= expiresAt) {
      expiresAt = Number.POSITIVE_INFINITY;
      result = compute().finally(() => {
        expiresAt = now() + ms;
      });
    }
    return result;
  };
}
