/**
 * Tests whether a new TLS connection to a peer succeeds. Members keep their connections open, so a wrong certificate
 * would otherwise show only at the next restart. The report is open to everyone, so the cause is a code that names nothing.
 */

import type { LinkView } from "@etcd-ts/api";
import type { Clock, Network } from "../env.js";
import { linkTestMs } from "./link-test.js";

export interface HandshakeTestPorts {
  readonly clock: Clock;
  /** A stream always has a connection of its own. */
  readonly network: Pick<Network, "openStream">;
  /** No further connection is made once this is false. */
  isWanted(): boolean;
}

type Fault = NonNullable<LinkView["certificateFault"]>;
type Outcome = Pick<LinkView, "hasShakenHands" | "isCertificateRefused" | "certificateFault">;

const pauseMs = 200;

/** The first match counts. The errors are in Go's words, and `remote error` is the peer's alert. */
const faults: readonly (readonly [RegExp, Fault])[] = [
  [/remote error: tls: unknown certificate authority/, { owner: "self", reason: "untrusted" }],
  [/remote error: tls: expired certificate/, { owner: "self", reason: "expired" }],
  [/remote error: tls: (\w+ certificate|certificate \w+)/, { owner: "self", reason: "refused" }],
  [/remote error: tls:/, { owner: "self", reason: "incompatible" }],
  [/certificate signed by unknown authority/, { owner: "peer", reason: "untrusted" }],
  [/certificate has expired or is not yet valid/, { owner: "peer", reason: "expired" }],
  [
    /certificate (is valid for|is not valid for|relies on)|cannot validate certificate for/,
    { owner: "peer", reason: "address" },
  ],
  [/x509: |certificate authentication failed/, { owner: "peer", reason: "refused" }],
  // etcd checks the revocation list and the source address after the handshake, and then only closes the connection.
  [/socket hang up|ECONNRESET|EPIPE|was closed/, { owner: "self", reason: "closed" }],
];

/** Never rejects. It says nothing of a peer that has a URL without TLS, or that cannot be reached. */
export async function testHandshake(ports: HandshakeTestPorts, peerUrls: readonly string[]): Promise<Outcome> {
  if (!peerUrls.every((url) => /^(https|unixs):/.test(url))) return {};
  const endMs = ports.clock.now() + linkTestMs;
  const found: Fault[] = [];
  const connect = async (url: string): Promise<void> => {
    const first = await attempt(ports, url, endMs);
    if (first === "succeeded") return;
    if (first !== undefined) {
      // A peer that stops closes a connection too, and a file that is being replaced fails once.
      await new Promise<void>((resolve) => ports.clock.setTimer(pauseMs, resolve));
      const second = ports.isWanted() ? await attempt(ports, url, endMs) : undefined;
      if (second === "succeeded") return;
      // A reset can overtake the peer's alert.
      if (second !== undefined) found.push(second.reason === "closed" ? first : second);
    }
    throw new Error(`no connection to ${url}`);
  };
  return Promise.any(peerUrls.map(connect)).then(
    () => ({ hasShakenHands: true }),
    () => (found.length === 0 ? {} : { isCertificateRefused: true, certificateFault: found[0] }),
  );
}

/** Only a response proves that the peer has accepted the certificate. Undefined is a failure that is not one of TLS. */
async function attempt(
  { clock, network }: HandshakeTestPorts,
  url: string,
  endMs: number,
): Promise<"succeeded" | Fault | undefined> {
  try {
    const timeoutMs = Math.max(1, Math.ceil(endMs - clock.now()));
    (await network.openStream({ url: `${url}/raft/probing`, method: "GET", headers: {}, timeoutMs })).close();
    return "succeeded";
  } catch (error) {
    return faults.find(([pattern]) => pattern.test(String(error)))?.[1];
  }
}
