import { expect, test } from "vitest";
import { testHandshake } from "./handshake-test.js";

/** Each connection fails with the next error, or succeeds if there is none. */
function tested(errors, urls = ["https://peer"]) {
  const openStream = async () => {
    const error = errors.shift();
    if (error !== undefined) throw new Error(error);
    return { close() {} };
  };
  const clock = { now: () => 0, setTimer: (_, callback) => callback() };
  return testHandshake({ clock, network: { openStream }, isWanted: () => true }, urls);
}

test.each([
  ["remote error: tls: unknown certificate authority", "self", "untrusted"],
  ["remote error: tls: expired certificate", "self", "expired"],
  ["remote error: tls: bad certificate", "self", "refused"],
  ["remote error: tls: protocol version not supported", "self", "incompatible"],
  ["x509: certificate signed by unknown authority", "peer", "untrusted"],
  ["x509: certificate is valid for 10.0.0.1, not 10.0.0.2", "peer", "address"],
  ["socket hang up", "self", "closed"],
])("%s", async (error, owner, reason) => {
  expect(await tested([error, error])).toEqual({ isCertificateRefused: true, certificateFault: { owner, reason } });
});

test.each([
  ["stops", ["read ECONNRESET", "connect ECONNREFUSED"], {}],
  ["is back at once", ["read ECONNRESET"], { hasShakenHands: true }],
  ["is slow", ["no response in 2100 ms"], {}],
  ["has an unknown name", Array(2).fill("getaddrinfo ENOTFOUND alert.certificate.example"), {}],
])("a peer that %s points to no certificate", async (_, errors, outcome) => {
  expect(await tested(errors)).toEqual(outcome);
});

test("a closed connection points to a certificate only with TLS", async () => {
  expect(await tested(["socket hang up", "socket hang up"], ["http://peer"])).toEqual({});
});
