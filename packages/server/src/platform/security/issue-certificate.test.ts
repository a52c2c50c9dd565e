import { X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { issueCertificate } from "./issue-certificate.js";

test("a certificate names every spelling of an address and may end after 2049", () => {
  const { certificate } = issueCertificate({
    issuer: { organization: "etcd" },
    subject: { organization: "etcd" },
    notBeforeMs: Date.parse("2026-01-01T00:00:00.250Z"),
    notAfterMs: Date.parse("2126-01-01T00:00:00.250Z"),
    hosts: ["etcd.example", "::1", "::ffff:10.2.3.4", "fe80::1%eth0"],
    isAuthority: true,
    keyUsages: [],
    roles: ["server"],
  });
  const parsed = new X509Certificate(certificate);
  expect(parsed.subjectAltName).toBe(
    "DNS:etcd.example, IP Address:0:0:0:0:0:0:0:1, IP Address:10.2.3.4, IP Address:FE80:0:0:0:0:0:0:1",
  );
  expect(parsed.validTo).toBe("Jan  1 00:00:00 2126 GMT");
  expect(parsed.verify(parsed.publicKey)).toBe(true);
});
