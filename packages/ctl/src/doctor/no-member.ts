/** What to check when no member gives its state. Silence does not show that data is lost, so no step here discards any. */

import { isCertificateRefused, nameOf, type Step, waitsToJoin } from "@etcd-ts/api";
import { type EndpointProbe, hasTimedOut, mayNeedTls } from "./endpoint-probe.js";
import { type CheckResult, result } from "./result.js";
import type { Survey } from "./survey.js";

export const closedConnectionsCause =
  "The likely cause is the limit of client connections (--max-client-connections or --max-connections-per-address).";

export const closedConnectionsSteps: readonly Step[] = [
  {
    text: `Look for "refused a client's connection" in the member's log. If it is there, stop the client that leaks connections, or raise the limit (docs/reference/limits.md#connections). On the member's host, this counts the connections by address:`,
    commands: [
      `ss -Htn state established | awk '{ sub(/:[0-9]+$/, "", $4); print $3, $4 }' | sort | uniq -c | sort -rn | head`,
    ],
  },
  {
    text: "If it is not there, check any proxy or port forwarding in between, which closes connections when it reaches no member.",
    commands: [],
  },
];

export function noMember({ given, state }: Survey): CheckResult {
  const critical = (message: string, ...texts: readonly string[]): CheckResult =>
    result("quorum", "critical", message, ...texts.map((text) => ({ text, commands: [] })));
  const running = state.members.filter(({ probe }) => probe.kind === "responded").map(nameOf);
  if (running.length > 0) {
    const message = `Of ${state.members.length} members, these respond at their peer ports: ${running.join(", ")}. Go etcd does not give its state there.`;
    return critical(message, "Start the others, or give client URLs.");
  }
  const errors = given.map((probe) => `${probe.endpoint}: ${errorOf(probe)}`).join("; ");
  const silence = `No member responds. ${errors}.`;
  if (given.some(({ code }) => code === "identity-in-doubt")) return critical(silence);
  if (given.some(waitsToJoin)) return critical(silence, ...waitingAdvice(given));
  if (given.some(({ closesConnections }) => closesConnections)) {
    const fact = given.every(({ closesConnections }) => closesConnections)
      ? `Every endpoint closes new connections at once: ${given.map(({ endpoint }) => endpoint).join(", ")}.`
      : `No endpoint keeps a new connection. ${errors}.`;
    const message = `${fact} ${closedConnectionsCause} Clients that are already connected may still be served.`;
    return result("quorum", "critical", message, ...closedConnectionsSteps);
  }
  if (given.some(({ deniesRecovery }) => deniesRecovery)) {
    return critical(
      `No member gives its state. ${errors}.`,
      "A member is running, but this port gives its state only to a user with the root role. Run doctor again with --user=root, or with the member's --listen-client-http-urls as --endpoints.",
    );
  }
  if (given.some(({ isProxy }) => isProxy)) {
    return critical(
      `No member gives its state through the gRPC proxy. ${errors}.`,
      given.some(({ wantsCredentials }) => wantsCredentials)
        ? "Run doctor again with --user=root, or with the members' own client URLs as --endpoints."
        : askMembers,
    );
  }
  if (given.some(({ wantsCredentials }) => wantsCredentials)) {
    return critical(
      `No member gives its state. ${errors}.`,
      "A member is running, but asks for credentials. Run doctor again with --user=root.",
    );
  }
  if (given.some(isCertificateRefused)) {
    return critical(silence, checkTls);
  }
  if (given.some(mayNeedTls)) {
    return critical(
      silence,
      "An endpoint accepts connections, but refuses the request, so the port may need TLS. Give https:// URLs as --endpoints and the authority as --cacert. Add --cert and --key if the port asks for a client certificate (docs/incidents/connections.md).",
      "If that does not help, read the member's log.",
    );
  }
  const retry =
    "Run doctor again with a longer --command-timeout (the default is 5s). A healthy cluster can be too slow to respond in time when it, or this host, is short of CPU.";
  return critical(
    silence,
    ...(given.some(hasTimedOut) ? [retry] : []),
    "Check that the members are running, that --endpoints has their client URLs, and that this host reaches them. If a member has stopped, the end of its log says why.",
    "If a member runs but does not respond, give its peer URL as --endpoints, with a peer certificate if it needs one.",
    "Change no data directory until you know the cause. docs/incidents/quorum.md#no-member-responds says when to salvage the data or restore a backup.",
  );
}

export const checkTls =
  "An endpoint accepts connections, but the TLS handshake fails, which usually means that a certificate is refused. Check --cacert, --cert and --key, the names in --endpoints, and whether a certificate has expired (docs/incidents/connections.md).";

export const askMembers = "Run doctor again with the members' own client URLs as --endpoints, in place of the proxy's.";

function errorOf({ error, isShared }: EndpointProbe): string {
  return (
    error ?? (isShared ? "several members share this address, so give their own client URLs" : "it is not a member")
  );
}

function waitingAdvice(given: readonly EndpointProbe[]): readonly string[] {
  const withLog = given.filter(({ code }) => code === "old-log").map(({ endpoint }) => endpoint);
  if (withLog.length > 0) {
    return [
      `To restore the backup, stop the members at ${withLog.join(", ")}, move the files in their --wal-dir aside, and start them again. Keep those files, because they may have later writes. Stop any replicas too.`,
      "If you want no restore, start the members that still have their data, or start these without --restore-from.",
    ];
  }
  if (given.some(({ code }) => code === "backup-store")) {
    return [
      "If the data are on a volume that is not mounted, mount it. If other members have them, start those. If the backup store does not respond, the member's log has the error. The member then goes on by itself.",
      "If the cluster is lost, start all founders with --restore-from (docs/operations/restore.md#a-new-cluster-from-a-backup).",
      "To give up the backed-up data and begin with an empty cluster, start all founders with --abandon-history and the ids above (docs/operations/backup-tasks.md#begin-anew).",
    ];
  }
  return [
    "Start all founders, with the same --join and join token. If the cluster existed before, start its members that have data.",
    "If other members are serving, run doctor with their client URLs to see why this one is not added.",
  ];
}
