import type { CertificateFault } from "./progress-view.js";

/** The end of a sentence that says why the new connections from `member` to `peer` fail. */
export function certificateCause(member: string, peer: string, fault: CertificateFault | undefined): string {
  const [owner, other] = fault?.owner === "peer" ? [peer, member] : [member, peer];
  const certificate = `the peer certificate of ${owner}`;
  switch (fault?.reason) {
    case "untrusted":
      return `because the peer CA file of ${other} lacks the authority that has signed ${certificate}`;
    case "expired":
      return `because ${certificate}, or its authority, has expired or is not valid yet by the clock of ${other}`;
    case "address":
      return `because ${certificate} does not name the host in its peer URL`;
    case "refused":
      return `because ${other} refuses ${certificate}, as it does for a wrong key usage or a name that is not allowed`;
    case "closed":
      return `because ${other} closes them, as it does when ${certificate} is revoked or does not name the address that they come from`;
    case "incompatible":
      return "because the two agree on no TLS version or cipher suite, or one has no peer certificate";
    default:
      return "probably because one refuses the other's certificate";
  }
}
