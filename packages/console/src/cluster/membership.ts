/** What a change of the membership does to the quorum, and how a new member is started. */

import { type ClusterMember, type ClusterState, formatId, isUp, shellWord } from "@etcd-ts/api";

export interface Quorum {
  readonly voters: number;
  /** How many voters may fail while writes go on. */
  readonly failuresTolerated: number;
  /** Too few of the voters are running. */
  readonly isLost: boolean;
}

export type MembershipChange = { readonly kind: "addVoter" } | { readonly kind: "remove"; readonly id: string };

/** A voter that is added counts at once, but runs only when somebody has started it. */
export function quorumAfter(state: ClusterState, change: MembershipChange): Quorum {
  const kept = state.members.filter(
    ({ id, isLearner }) => !isLearner && (change.kind !== "remove" || id !== change.id),
  );
  const voters = kept.length + (change.kind === "addVoter" ? 1 : 0);
  const majority = Math.floor(voters / 2) + 1;
  const running = kept.filter((member) => isUp(state, member)).length;
  return { voters, failuresTolerated: Math.max(0, voters - majority), isLost: running < majority };
}

export interface NewMember {
  readonly id: string;
  readonly name: string;
  readonly peerUrl: string;
  readonly clientUrl: string;
}

/** By convention the client port is the one below the peer port. Empty if the peer URL has no port. */
export function usualClientUrl(peerUrl: string, { usesTls }: { readonly usesTls: boolean }): string {
  const [, host, port] = /^https?:\/\/([^/]+):(\d+)$/.exec(peerUrl) ?? [];
  return host === undefined ? "" : `${usesTls ? "https" : "http"}://${host}:${Number(port) - 1}`;
}

/** Members refuse to start with a URL that has a path or lacks a port. */
export function isMemberUrl(url: string): boolean {
  return /^https?:\/\/[^/?#@,\s]+:\d+$/.test(url) && URL.canParse(url);
}

/** `members` includes the new one. */
export function startCommand({ id, name, peerUrl, clientUrl }: NewMember, members: readonly ClusterMember[]): string {
  // The list must be complete, and other members that have not started yet have no name.
  const cluster = members.flatMap((member) =>
    member.peerUrls.map((url) => `${member.id === id ? name : member.name || formatId(member.id)}=${url}`),
  );
  const files = [
    ...(clientUrl.startsWith("https:") ? ["cert-file", "key-file"] : []),
    ...(peerUrl.startsWith("https:") ? ["peer-cert-file", "peer-key-file", "peer-trusted-ca-file"] : []),
  ];
  return [
    `etcd --name ${shellWord(name)}`,
    `--initial-advertise-peer-urls ${shellWord(peerUrl)}`,
    `--listen-peer-urls ${shellWord(listenUrl(peerUrl))}`,
    `--advertise-client-urls ${shellWord(clientUrl)}`,
    `--listen-client-urls ${shellWord(listenUrl(clientUrl))}`,
    ...files.map((flag) => `--${flag} "\${${flag.toUpperCase().replaceAll("-", "_")}:?}"`),
    "--initial-cluster-state existing",
    `--initial-cluster ${shellWord(cluster.join(","))}`,
  ].join(" \\\n  ");
}

/** etcd listens only at an IP address or at localhost. */
function listenUrl(url: string): string {
  return url.replace(/^(https?:\/\/)(?!\[|(?:localhost|[\d.]+)(?:[:/]|$))[^:/]+/, (_, scheme) => `${scheme}0.0.0.0`);
}
