import { rootCertificates } from "node:tls";
import { expect, test } from "vitest";
import { type Certificate, parseCertificate } from "./certificate.js";
import { commonNameOf, hostnameError } from "./names.js";

test("host names and addresses are matched as Go matches them", () => {
  const dnsNames = ["a.example.com", "*.b.example", "*.svc", "*", "x*.c"];
  const certificate = { dnsNames, ipAddresses: ["10.0.0.1", "fd00::1"] } as Partial<Certificate> as Certificate;
  const good = [
    "a.example.com",
    "A.Example.Com.",
    "z.b.example",
    "a.svc",
    "[10.0.0.1]",
    "::ffff:10.0.0.1",
    "FD00:0::01",
  ];
  const bad = ["example.com", "y.z.b.example", "b.example", "localhost", "xy.c", "10.0.0.2", "", "a..b.example"];
  expect([...good, ...bad].filter((host) => hostnameError(certificate, host) === undefined)).toEqual(good);
});

test("a certificate whose key has an unknown algorithm has no common name", () => {
  const rsaId = Buffer.from("2a864886f70d010101", "hex");
  const named = rootCertificates.map(parseCertificate).find((one) => one.x509.raw.includes(rsaId) && commonNameOf(one));
  const der = Buffer.from(named.x509.raw);
  der[der.indexOf(rsaId) + rsaId.length - 1] = 99;
  expect(commonNameOf(parseCertificate(der))).toBeUndefined();
});
