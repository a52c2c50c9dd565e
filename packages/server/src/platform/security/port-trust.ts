/** Summarizes whom a port trusts, so that doctor can compare the members. */

import { createHash } from "node:crypto";
import type { PortTrust, SetSummary } from "@etcd-ts/api";
import { parseCertificates, type TlsContents } from "@etcd-ts/grpc";
import type { TlsFiles } from "../../config/member-config.js";
import { oneLine } from "./presented-certificate.js";
import { RevocationFile } from "./revocation-file.js";
import { verifiesClients } from "./tls.js";

/** Anybody may ask for the summary, so it is made again only when a file has changed. */
export function portTrust(files: TlsFiles, contents: () => TlsContents): () => PortTrust {
  const file = files.crlFile === "" ? undefined : new RevocationFile(files.crlFile);
  const describe = cached(describeContents);
  const summarize = cached(summaryOf);
  const none = new Set<string>();
  const revoked = (): SetSummary | undefined => {
    try {
      const list = file?.read() ?? none;
      return typeof list === "string" ? undefined : summarize(list);
    } catch {
      // The port then refuses everybody, and logs why.
      return undefined;
    }
  };
  return () => ({ ...describe(contents()), revoked: verifiesClients(files) ? revoked() : undefined });
}

function describeContents({ cert, ca }: TlsContents): Omit<PortTrust, "revoked"> {
  const [leaf] = parseCertificates([cert ?? []].flat().join("\n"));
  const trusted = parseCertificates([ca ?? []].flat().join("\n")).map(({ x509 }) => x509);
  const authorities = ca === undefined ? undefined : summaryOf(new Set(trusted.map((each) => each.fingerprint256)));
  if (leaf === undefined || leaf.issuer === leaf.subject) return { authorities };
  const name = oneLine((leaf.x509.issuer ?? "").replace(/^CN=(.*)$/, "$1"));
  const fingerprint = trusted.find((each) => leaf.x509.checkIssued(each))?.fingerprint256;
  return { authorities, issuer: { name, fingerprint } };
}

function summaryOf(elements: ReadonlySet<string>): SetSummary {
  const digest = createHash("sha256")
    .update([...elements].sort().join())
    .digest("hex");
  return { count: elements.size, digest: digest.slice(0, 16) };
}

function cached<Input, Result>(compute: (input: Input) => Result): (input: Input) => Result {
  let last: { readonly input: Input; readonly result: Result } | undefined;
  return (input) => {
    if (last === undefined || last.input !== input) last = { input, result: compute(input) };
    return last.result;
  };
}
