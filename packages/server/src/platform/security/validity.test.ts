import { validitiesOf } from "@etcd-ts/grpc";
import { expect, test } from "vitest";
import { issueCertificate } from "./issue-certificate.js";

const dayMs = 86_400_000;
const nowMs = Date.UTC(2030, 0);

/** It is valid until `toDay`, counted from now. */
function issue(name, toDay, issuer = undefined, fromDay = -100) {
  const request = {
    ...{ subject: { commonName: name }, issuer: { commonName: issuer?.name ?? name } },
    ...{ notBeforeMs: nowMs + fromDay * dayMs, notAfterMs: nowMs + toDay * dayMs },
    ...{ hosts: [], roles: [], isAuthority: true, keyUsages: ["certificateSignature"] },
  };
  return { ...issueCertificate(request, issuer?.sign), name };
}

const [expired, valid, later, future] = [
  issue("ca", -1),
  issue("ca", 50),
  issue("ca", 90),
  issue("ca", 99, undefined, 1),
];
const intermediate = issue("intermediate", 5, valid);
const leaf = issue("leaf", 20, valid);
const selfSigned = issue("self", 7);

test.each([
  ["an old CA beside the issuer", [leaf], [expired, valid], [20, 50]],
  ["a newer CA that has not issued the certificate yet", [issue("leaf", 20, expired)], [valid, expired], [20, -1]],
  ["CAs of others only", [leaf], [expired, later, future], [20, 90]],
  ["no CA file", [leaf], [], [20, undefined]],
  ["an intermediate that ends first", [issue("leaf", 20, intermediate), intermediate], [later, valid], [5, 50]],
  ["an intermediate as the CA", [issue("leaf", 20, intermediate)], [intermediate, valid], [20, 5]],
  ["an expired certificate that the chain does not need", [leaf, issue("other", -1, valid)], [valid], [20, 50]],
  ["a copy of an expired root in the chain", [issue("leaf", 20, expired), expired], [], [20, undefined]],
  ["a certificate that is its own CA", [selfSigned], [later, selfSigned], [7, 7]],
])("%s", (_, chain, bundle, expected) => {
  const fileOf = (list) => Buffer.from(list.map(({ certificate }) => certificate).join("\n"));
  const { certificate, authority } = validitiesOf({ cert: fileOf(chain), ca: fileOf(bundle) }, nowMs);
  expect([certificate, authority].map((period) => period && (period.toMs - nowMs) / dayMs)).toEqual(expected);
});
