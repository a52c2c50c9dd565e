/** The texts are those that Go's etcdctl 3.7.3 logged in the same situations. */

import type { Io } from "@etcd-ts/cli";
import { EtcdError } from "@etcd-ts/client";
import { expect, it } from "vitest";
import { explainUnreachable } from "./unreachable.js";

const deadlineExceeded = 4;

function logged(message: string, cause?: object): string | undefined {
  const lines: string[] = [];
  const io = { error: (text: string) => void lines.push(text) } as Partial<Io> as Io;
  const failure = cause === undefined ? undefined : Object.assign(new Error("of Node"), cause);
  const isExplained = explainUnreachable(new EtcdError({ code: deadlineExceeded, message }, failure), [":2379"], io);
  if (!isExplained) return undefined;
  const { error } = JSON.parse(lines.join("")) as { readonly error: string };
  return /^rpc error: code = DeadlineExceeded desc = latest balancer error: connection error: desc = (.*)$/.exec(
    error,
  )?.[1];
}

const late = "context deadline exceeded: 127.0.0.1:1: why";
const untrusted = "transport: authentication handshake failed: tls: failed to verify certificate: x509:";

it.each([
  [
    { code: "ECONNREFUSED", address: "127.0.0.1", port: 1 },
    "transport: Error while dialing: dial tcp 127.0.0.1:1: connect: connection refused",
  ],
  [
    { code: "ECONNREFUSED", address: "127.0.0.1", port: 2379 },
    "transport: Error while dialing: dial tcp :2379: connect: connection refused",
  ],
  [
    { message: "x509: certificate signed by unknown authority" },
    `${untrusted} certificate signed by unknown authority`,
  ],
  [
    { message: "error:0A000415:SSL routines:ssl3_read_bytes:sslv3 alert certificate expired:rec_layer_s3.c:918" },
    "transport: authentication handshake failed: remote error: tls: expired certificate",
  ],
  [
    { code: "EAI_AGAIN", message: "lookup a.example on 10.0.0.1:53: i/o timeout" },
    "transport: Error while dialing: dial tcp: lookup a.example on 10.0.0.1:53: i/o timeout",
  ],
])("%j is told as Go's client tells it", (cause, text) => {
  expect(logged(late, cause)).toBe(JSON.stringify(text));
});

it("tells a server that wants TLS, or a certificate, from one that is not there", () => {
  expect(logged(late)).toBe('"error reading server preface: EOF"');
  const refused = (alert: string) => logged(`${late}: tlsv1 alert ${alert} (give tls.cert and tls.key)`);
  expect(refused("certificate required")).toBe(
    '"error reading server preface: remote error: tls: certificate required"',
  );
  expect(refused("unknown ca")).toBe(
    '"error reading server preface: remote error: tls: unknown certificate authority"',
  );
});

it("is silent when a server was there and took too long", () => {
  expect(logged("context deadline exceeded")).toBeUndefined();
});
