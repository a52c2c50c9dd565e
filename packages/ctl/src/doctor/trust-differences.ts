/** Compares the members' CA files, revocation lists and issuers. A member that reports none is left out. */

import { nameOf, type PortTrust, type ReportedMember } from "@etcd-ts/api";
import { printable } from "@etcd-ts/cli";
import { type CheckResult, result } from "./result.js";

type Side = "client" | "peer";
type Port = PortTrust & { readonly member: ReportedMember };

const sets = [
  {
    field: "authorities",
    subject: "the authorities that they trust",
    units: ["authority", "authorities"],
    effect: "A certificate that one member refuses may work at another.",
  },
  {
    field: "revoked",
    subject: "their revocation lists",
    units: ["revoked certificate", "revoked certificates"],
    effect: "A revoked certificate still works at a member whose list lacks it.",
  },
] as const;

const advice = {
  text: "Copy the current files to every member, before any further step of a change of the CAs. The members use new files without a restart (docs/operations/certificates.md).",
  commands: [],
};

export function checkTrustDifferences(members: readonly ReportedMember[]): readonly CheckResult[] {
  return (["client", "peer"] as const).flatMap((side) => {
    const ports = members.flatMap((member): Port[] => {
      const trust = member.probe.view?.security?.[side];
      return trust === undefined ? [] : [{ ...trust, member }];
    });
    return [...compareSets(side, ports), ...compareIssuers(side, ports)];
  });
}

function compareSets(side: Side, ports: readonly Port[]): readonly CheckResult[] {
  return sets.flatMap(({ field, subject, units, effect }) => {
    const groups = grouped(
      ports,
      ({ [field]: set }) =>
        set && `${set.count} ${units[set.count === 1 ? 0 : 1]} (digest ${printable(set.digest.slice(0, 8))})`,
    );
    const message = `On the ${side} port, the members differ in ${subject}: ${groups.join("; ")}. ${effect}`;
    return groups.length > 1 ? result("certificates", "warning", message, advice) : [];
  });
}

/** Some clusters have a CA for each site, so this is no warning. */
function compareIssuers(side: Side, ports: readonly Port[]): readonly CheckResult[] {
  const hasFingerprints = ports.every(({ issuer }) => issuer === undefined || issuer.fingerprint !== undefined);
  const groups = grouped(
    ports,
    ({ issuer }) =>
      issuer && printable(`"${issuer.name}"${hasFingerprints ? ` (SHA-256 ${issuer.fingerprint?.slice(0, 11)})` : ""}`),
  );
  const message = `On the ${side} port, the members present certificates of different authorities: ${groups.join("; ")}. Retire no authority that is listed here.`;
  return groups.length > 1 ? [result("certificates", "ok", message)] : [];
}

/** Returns each distinct text with the members that have it. */
function grouped(ports: readonly Port[], textOf: (port: Port) => string | undefined): readonly string[] {
  return [...new Set(ports.flatMap((port) => textOf(port) ?? []))].map((text) => {
    const names = ports.filter((port) => textOf(port) === text).map(({ member }) => nameOf(member));
    return `${text} at ${names.join(", ")}`;
  });
}
