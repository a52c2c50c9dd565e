import { X509Certificate } from "node:crypto";
import { expect, onTestFinished, test, vi } from "vitest";
import { numberedLayouts } from "../../../../../harness/certificates/certificate-layouts.js";
import { revokedSerial } from "./revocation.js";
import { TrustStore } from "./trust.js";

test("a client that keeps connecting rarely causes the call that leaks, and is admitted once it has changed its chain", () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const { ca, cert } = numberedLayouts().secondWithChain;
  const [leaf, middle] = cert.split(/(?=-----BEGIN)/).map((pem) => ({ raw: new X509Certificate(pem).raw }));
  const trust = new TrustStore(ca);
  let reads = 0;
  const verdict = (revoked, sent) => {
    const socket = {
      getPeerCertificate: () => ({ ...leaf, issuerCertificate: middle }),
      getPeerX509Certificate: () => ({ issuerCertificate: ++reads && sent }),
    };
    return revokedSerial(socket, trust, new Set([revoked]));
  };
  for (let i = 0; i < 100; i++) expect(verdict("77", middle)).toBeUndefined();
  expect(reads).toBe(1);
  for (let i = 0; i < 100; i++) expect(verdict("1000", middle)).toBe("1000");
  expect(reads).toBe(16);
  vi.advanceTimersByTime(60_000);
  expect([verdict("1000", undefined), verdict("1000", middle)]).toEqual([undefined, "1000"]);
});
