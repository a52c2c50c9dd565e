/** The cluster's state in one line, then each problem with the steps that fix it. */

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useCell } from "../basics/cell.js";
import { formatMoment } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { CopyButton } from "../parts/copy-button.js";
import type { Words } from "../words.js";
import type { ClusterState } from "./cluster-state.js";
import { type Finding, isCurrent, isSevere, quorumOf } from "./findings.js";
import type { HealthState } from "./health.js";
import { Disarm, useMayAdminister } from "./maintenance.js";
import { nameOf } from "./member-list.js";
import { remedyFor, type Step } from "./remedies.js";
import { lastLeaderOf, nameOfId } from "./topology.js";

export interface Condition {
  readonly kind: keyof Words["conditions"];
  readonly tone: "good" | "past" | "bad" | "plain";
}

/** It is "healthy" only while polls succeed and find nothing. */
export function conditionOf({ cluster, findings, error, isOutdated }: HealthState): Condition {
  if (error !== undefined) return { kind: "stale", tone: "bad" };
  if (cluster === undefined || isOutdated) return { kind: "checking", tone: "plain" };
  const [worst] = findings.filter(isCurrent);
  if (worst === undefined) return { kind: "healthy", tone: "good" };
  return isSevere(worst.kind) ? { kind: worst.kind, tone: "bad" } : { kind: "degraded", tone: "past" };
}

export function Diagnosis({ heading: Heading = "h1" }: { readonly heading?: "h1" | "h2" }): JSX.Element {
  const words = useWords();
  const { session } = useConsole();
  const health = useCell(session.health.state);
  const { cluster, findings } = health;
  const mayAdminister = useMayAdminister();
  const [isDisarming, setDisarming] = useState(false);
  const { kind, tone } = conditionOf(health);
  const close = (): void => {
    setDisarming(false);
    void session.refresh();
  };
  return (
    <div class={`verdict ${tone}`}>
      <div role="status">
        <Heading>{words.verdicts[kind]}</Heading>
      </div>
      {kind === "stale" && cluster !== undefined && <p>{words.lastKnownState}</p>}
      {cluster !== undefined && <Findings state={cluster} findings={findings} />}
      {cluster !== undefined && cluster.alarms.length > 0 && mayAdminister && (
        <button type="button" class="button" onClick={() => setDisarming(true)}>
          {words.disarm}
        </button>
      )}
      {isDisarming && <Disarm alarms={cluster?.alarms ?? []} onClose={close} />}
    </div>
  );
}

function Findings({
  state,
  findings,
}: {
  readonly state: ClusterState;
  readonly findings: readonly Finding[];
}): JSX.Element {
  const words = useWords();
  const { api, session } = useConsole();
  const isAuthEnabled = useCell(session.access).kind !== "open";
  const context = { state, words, isAuthEnabled, revision: useCell(api.position)?.revision ?? 0 };
  // Members cannot be replaced without a quorum, so only the steps that restore it are offered then.
  const isLeaderless = findings.some(({ kind }) => kind === "noQuorum" || kind === "noLeader");
  const hasSteps = ({ kind }: Finding, index: number): boolean =>
    isLeaderless ? index === 0 : kind !== "noSpace" || findings[index - 1]?.kind !== kind;
  const usesTls = state.members.some(({ clientUrls }) => clientUrls.some((url) => url.startsWith("https:")));
  return (
    <>
      <ul>
        {findings.map((finding, index) => (
          <li key={`${finding.kind}-${index}`}>
            <p>{sentence(finding, state, words)}</p>
            {hasSteps(finding, index) && <Steps steps={remedyFor(finding, context)} />}
          </li>
        ))}
      </ul>
      {usesTls && findings.length > 0 && <p class="hint">{words.addCertificates}</p>}
    </>
  );
}

function Steps({ steps }: { readonly steps: readonly Step[] }): JSX.Element | null {
  if (steps.length === 0) return null;
  return (
    <ol class="steps">
      {steps.map(({ text, commands }) => (
        <li key={text}>
          <p>{text}</p>
          {commands.map((command, index) => (
            <div class="command" key={index}>
              <code>{command}</code>
              <CopyButton text={command} />
            </div>
          ))}
        </li>
      ))}
    </ol>
  );
}

function sentence(finding: Finding, state: ClusterState, words: Words): string {
  const name = "member" in finding ? nameOf(finding.member) : "";
  switch (finding.kind) {
    case "noMember":
      return words.foundNoMember;
    case "noQuorum":
      return `${words.foundNoQuorum(finding.up, finding.voters, quorumOf(finding.voters))} ${lastLeader(state, words)}`;
    case "noLeader":
      return `${words.foundNoLeader} ${lastLeader(state, words)}`;
    case "isolated":
      return words.foundIsolated(nameOfId(state, state.servedBy));
    case "corrupt":
      return words.foundCorrupt(finding.memberId === "0" ? undefined : nameOfId(state, finding.memberId));
    case "noSpace":
      return words.foundNoSpace(nameOfId(state, finding.memberId));
    case "unreachable":
      return words.foundUnreachable(name);
    case "quarantined":
      return words.foundQuarantined(name);
    case "unstarted":
      return words.foundUnstarted(name);
    case "unresponsive":
      return words.foundUnresponsive(name, finding.witnesses.map(nameOf).join(", "));
    case "disconnected":
      return words.foundDisconnected(name, nameOf(finding.peer));
    case "nearQuota":
      return words.foundNearQuota(`${Math.round(finding.share * 100)}%`);
    case "behind":
      return words.foundBehind(name, String(finding.entries));
    case "slowDisk":
      return words.foundSlowDisk(formatMoment(finding.seconds));
    case "stalled":
      return words.foundStalled(formatMoment(finding.seconds));
  }
}

function lastLeader(state: ClusterState, words: Words): string {
  const last = lastLeaderOf(state);
  if (last === undefined) return "";
  return (last.isCertain ? words.lastLeaderWas : words.lastVoteWas)(nameOfId(state, last.id), last.term);
}
