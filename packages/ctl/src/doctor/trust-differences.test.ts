import { expect, test } from "vitest";
import { checkTrustDifferences } from "./trust-differences.js";

const usual = {
  authorities: { count: 1, digest: "aa" },
  revoked: { count: 1, digest: "bb" },
  issuer: { name: "ca", fingerprint: "A" },
};

test.each([
  ["the same files", { peer: usual }, []],
  ["Go etcd or an earlier release", undefined, []],
  ["auto TLS", {}, []],
  ["an issuer that is not in its CA file", { peer: { ...usual, issuer: { name: "ca" } } }, []],
  ["another CA", { peer: { ...usual, authorities: { count: 1, digest: "cc" } } }, ["warning"]],
  ["an older revocation list", { peer: { ...usual, revoked: { count: 0, digest: "dd" } } }, ["warning"]],
  ["another issuer with the same name", { peer: { ...usual, issuer: { name: "ca", fingerprint: "B" } } }, ["ok"]],
])("a member with %s", (_, third, severities) => {
  const members = [{ peer: usual }, { peer: usual }, third].map((security, index) => ({
    id: String(index + 1),
    name: `m${index + 1}`,
    probe: { kind: "responded", view: { security } },
  }));
  const message = expect.stringMatching(/^On the peer port.* at m1, m2; .* at m3\./);
  expect(checkTrustDifferences(members)).toMatchObject(severities.map((severity) => ({ severity, message })));
});
