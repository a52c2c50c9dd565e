/** The checks of who trusts whom: the new connections between the members, and the certificates of connected clients. */

import { type ClusterState, formatDate, nameOf, type ReportedMember } from "@etcd-ts/api";
import type { AuthorityUse, CertifiedClient, ClientsResponse } from "@etcd-ts/api/loadpb";
import { printable } from "@etcd-ts/cli";
import { isEtcdError } from "@etcd-ts/client";
import { StatusCode } from "@etcd-ts/grpc";
import type { Connected } from "../context.js";
import { httpUrlOf } from "./endpoint-probe.js";
import { type CheckResult, result } from "./result.js";
import type { Survey } from "./survey.js";

export interface ClientReport {
  readonly member: ReportedMember;
  /** `unsupported`: it runs Go etcd or a release before 2.0. */
  readonly clients: Omit<ClientsResponse, "header"> | "denied" | "unsupported" | "failed";
}

/** As long as the watch beside which it runs. */
const timeoutMs = 2400;
const namesMax = 5;
const expiringMax = 10;

/** Asks the members that doctor has reached over TLS. Never rejects. */
export function askForClients({ state, probes }: Survey, connected: Connected): Promise<readonly ClientReport[]> {
  const ask = async (member: ReportedMember, endpoint: string): Promise<ClientReport> => {
    try {
      return { member, clients: await connected.clientOf(endpoint).maintenance.clients({ timeoutMs }) };
    } catch (error) {
      const code = isEtcdError(error) ? error.code : undefined;
      const lacksUser = isEtcdError(error) && (error.reason === "userEmpty" || error.reason === "permissionDenied");
      return { member, clients: lacksUser ? "denied" : code === StatusCode.unimplemented ? "unsupported" : "failed" };
    }
  };
  return Promise.all(
    state.members.flatMap((member) => {
      const probe = probes.get(member.id);
      if (probe === undefined || probe.isProxy || probe.isPeerPort) return [];
      return httpUrlOf(probe.endpoint, connected)?.protocol === "https:" ? ask(member, probe.endpoint) : [];
    }),
  );
}

/** A member knows the authorities of its clients only if it requires certificates. */
export function showsRestriction({ clients }: ClientReport): boolean {
  return clients === "denied" || (typeof clients === "object" && clients.authorities.length > 0);
}

/** The pairs that fail, and their causes, are among the findings. */
export function checkPeerTrust({ members }: ClusterState): readonly CheckResult[] {
  const directions = members.flatMap((from) =>
    members
      .filter(
        (to) => to !== from && to.probe.kind !== "unstarted" && to.peerUrls.some((url) => /^(https|unixs):/.test(url)),
      )
      .map((to) => ({ from, to, link: from.probe.view?.progress?.links?.find(({ id }) => id === to.id) })),
  );
  if (directions.length === 0) return [];
  const failed = directions.filter(({ link }) => link?.isCertificateRefused === true);
  if (failed.length > 0) {
    const message = `New TLS connections between the members fail in ${failed.length} of ${directions.length} directions.`;
    const text =
      "Restart no member until that is fixed, because it could not connect again. The members use new files without a restart (docs/operations/certificates.md).";
    return [result("certificates", "warning", message, { text, commands: [] })];
  }
  // A member that is down has a finding of its own.
  const live = directions.filter(({ from, to }) => from.probe.kind === "responded" && to.probe.kind === "responded");
  const untested = live.filter(({ link }) => link?.hasShakenHands !== true);
  if (untested.length === 0 && live.length < directions.length) return [];
  if (untested.length === 0)
    return [
      result(
        "certificates",
        "ok",
        `New TLS connections between the members succeed in all ${directions.length} directions.`,
      ),
    ];
  const pairs = listed(untested.map(({ from, to }) => `from ${nameOf(from)} to ${nameOf(to)}`));
  return [
    result(
      "certificates",
      "unknown",
      `New TLS connections were not tested ${pairs}. The test needs a cluster with a leader, etcd-ts 2.0 or later where it begins, and a response within two seconds.`,
    ),
  ];
}

export function checkClientCertificates(reports: readonly ClientReport[], nowMs: number): readonly CheckResult[] {
  const known = reports.flatMap(({ clients }) => (typeof clients === "string" ? [] : clients));
  const expiring = distinct(known.flatMap((each) => each.expiring)).sort((a, b) => a.notAfterMs - b.notAfterMs);
  const text =
    "Renew it, and let the client connect again. An open connection keeps its certificate, and the next one fails once that has expired (docs/operations/certificates.md).";
  const warnings = expiring.slice(0, expiringMax).map((client, index) => {
    const when = `${client.notAfterMs > nowMs ? "expires" : "has expired"} at ${formatDate(Math.floor(client.notAfterMs / 1000))}`;
    const more = index === expiringMax - 1 && expiring.length > expiringMax ? " Further clients follow it." : "";
    const message = `The client ${clientText(client)} is connected with a certificate that ${when}.${more}`;
    return result("clients", "warning", message, ...(index === 0 ? [{ text, commands: [] }] : []));
  });
  const silent = (["denied", "unsupported", "failed"] as const).flatMap((kind) => {
    const names = reports.filter(({ clients }) => clients === kind).map(({ member }) => nameOf(member));
    const why = {
      denied: "Only root may see them",
      unsupported: "That needs etcd-ts 2.0 or later",
      failed: "The request failed",
    }[kind];
    return names.length === 0
      ? []
      : result(
          "clients",
          "unknown",
          `The certificates of the clients of ${names.join(", ")} were not checked. ${why}.`,
        );
  });
  return [...warnings, ...describeAuthorities(known.flatMap(({ authorities }) => authorities)), ...silent];
}

function describeAuthorities(uses: readonly AuthorityUse[]): readonly CheckResult[] {
  const idOf = ({ name, fingerprint }: AuthorityUse): string =>
    `"${name}"${fingerprint === "" ? "" : ` (SHA-256 ${fingerprint.slice(0, 11)})`}`;
  return [...new Set(uses.map(idOf))].sort().map((id) => {
    const ofAuthority = uses.filter((use) => idOf(use) === id);
    const names = [...new Set(ofAuthority.flatMap(({ clients }) => clients.map(clientText)))].sort();
    const isCut = ofAuthority.some(({ clients, clientCount }) => clientCount > clients.length);
    return result("clients", "ok", `The authority ${id} is in use by ${listed(names, { isCut })}.`);
  });
}

/** A client may be connected to several members. */
function distinct(clients: readonly CertifiedClient[]): CertifiedClient[] {
  return [...new Map(clients.map((client) => [`${clientText(client)} ${client.serial}`, client])).values()];
}

function clientText({ name, address }: CertifiedClient): string {
  return `"${printable(name)}"${address === "" ? "" : ` at ${address}`}`;
}

function listed(names: readonly string[], { isCut } = { isCut: false }): string {
  const more = isCut ? " and many more" : names.length > namesMax ? ` and ${names.length - namesMax} more` : "";
  return names.slice(0, namesMax).join(", ") + more;
}
