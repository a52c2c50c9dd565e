/** The cluster's state in one line, then each problem with the steps that fix it. */

import type { ClusterState } from "@etcd-ts/api";
import {
  type Finding,
  hasRemedy,
  isCurrent,
  isOftenPaused,
  isSevere,
  remedyFor,
  type Step,
  sentence,
  watchedIn,
} from "@etcd-ts/api";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useCell } from "../basics/cell.js";
import { useConsole, useWords } from "../context.js";
import { CopyButton } from "../parts/copy-button.js";
import type { Words } from "../words.js";
import type { HealthState } from "./health.js";
import { Disarm, useMayAdminister } from "./maintenance.js";
import { servesTls } from "./member-list.js";
import { reportedRevision } from "./reported.js";
import { shellTools } from "./shell-tools.js";

export interface Condition {
  readonly kind: keyof Words["conditions"];
  readonly tone: "good" | "past" | "bad" | "plain";
}

/** It is "healthy" only while polls succeed and find nothing. */
export function conditionOf({ cluster, findings, error, isOutdated }: HealthState): Condition {
  if (error !== undefined) return { kind: "stale", tone: "bad" };
  if (cluster === undefined || isOutdated) return { kind: "checking", tone: "plain" };
  const [worst] = findings.filter(isCurrent);
  const isUnseen = watchedIn(cluster).some(({ progress }) => {
    // The members begin to watch their work at the first poll, and anew for each run of doctor.
    const isTooShort = progress.watchedSeconds < 2 && (!progress.hasRead || progress.pauses > 1);
    return isTooShort || isOftenPaused(progress);
  });
  if (worst === undefined) return isUnseen ? { kind: "checking", tone: "plain" } : { kind: "healthy", tone: "good" };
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
  const { session } = useConsole();
  const isAuthEnabled = useCell(session.access).kind !== "open";
  const urls = state.members.flatMap(({ clientUrls }) => clientUrls);
  const mayUseTls = urls.length === 0 || servesTls(state);
  const tools = shellTools({ isAuthEnabled, mayUseTls });
  const context = { state, words, isAuthEnabled, tools, revision: reportedRevision(state) };
  const remedies = findings.map((finding, index) => (hasRemedy(findings, index) ? remedyFor(finding, context) : []));
  const hasCommands = remedies.flat().some(({ commands }) => commands.length > 0);
  return (
    <>
      <ul>
        {findings.map((finding, index) => (
          <li key={`${finding.kind}-${index}`}>
            <p>
              {sentence(finding, state, words)}
              {backupErrorOf(finding)}
            </p>
            <Steps steps={remedies[index] ?? []} />
          </li>
        ))}
      </ul>
      {mayUseTls && hasCommands && <p class="hint">{words.addCertificates}</p>}
    </>
  );
}

function backupErrorOf(finding: Finding): string {
  const isOfBackup = finding.kind === "backupLagging" || finding.kind === "backupFailing";
  const code = isOfBackup ? finding.member.probe.view?.backup?.errorCode : undefined;
  return code === undefined ? "" : ` (${code})`;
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
