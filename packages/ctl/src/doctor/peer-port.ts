/** The check for a cluster that restricts its clients, and lets anybody act as a member. */

import { isLoopbackUrl, nameOf, type ReportedMember } from "@etcd-ts/api";
import { flagValue } from "./endpoint-probe.js";
import { type CheckResult, result } from "./result.js";

export interface PortFacts {
  readonly members: readonly ReportedMember[];
  /** The command line of a member. It is empty if unknown, and has no flags if the member is configured otherwise. */
  readonly argumentsOf: (member: ReportedMember) => readonly string[];
  /** Authentication is on, or a member has verified a client's certificate. */
  readonly restrictsClients: boolean;
}

export function checkPeerPort({ members, argumentsOf, restrictsClients }: PortFacts): readonly CheckResult[] {
  const needsCertificate = (member: ReportedMember): boolean =>
    member.clientUrls.some((url) => url.startsWith("https:")) && verifiesClients(argumentsOf(member));
  if (!restrictsClients && !members.some(needsCertificate)) return [];
  const open = members.filter((member) => {
    const words = argumentsOf(member);
    // A member may listen on more addresses than it advertises. Of Go etcd, only the command line shows that.
    const urls = [...member.peerUrls, ...(flagValue(words, "listen-peer-urls")?.split(",") ?? [])];
    return member.probe.view?.security?.isPeerPortOpen === true || urls.some((url) => isOpen(url, words));
  });
  if (open.length === 0) return [];
  const message = `Clients need credentials, but the peer port of ${open.map(nameOf).join(", ")} asks for none. Whoever reaches it can read and write all keys.`;
  const text = "Require certificates between the members (docs/operations/security.md#secure-the-peer-port).";
  return [result("peer-port", "warning", message, { text, commands: [] })];
}

/** A port with TLS counts as open only if the command line shows that it is. */
function isOpen(url: string, words: readonly string[]): boolean {
  if (isLoopbackUrl(url)) return false;
  if (url.startsWith("http:")) return true;
  return url.startsWith("https:") && isGiven(words, "peer-auto-tls") && !isGiven(words, "peer-cert-file");
}

function verifiesClients(words: readonly string[]): boolean {
  return isGiven(words, "client-cert-auth") || isGiven(words, "trusted-ca-file");
}

function isGiven(words: readonly string[], flag: string): boolean {
  return words.some((word) => new RegExp(`^--?${flag}(=(?!(false|f|0)?$)|$)`, "i").test(word));
}
