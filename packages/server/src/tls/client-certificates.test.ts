import { expect, test } from "vitest";
import { ClientCertificates } from "./client-certificates.js";

const dayMs = 86_400_000;
const certificate = (fromDay, toDay, more = {}) => ({
  ...{ name: "shop", address: "10.0.0.7", serial: `${toDay}`, fromMs: fromDay * dayMs, toMs: toDay * dayMs },
  ...{ authority: { name: "ca", fingerprint: "A" }, ...more },
});

test.each([
  ["a year's certificate with two months left", [[certificate(0, 365), 1]], 300, []],
  ["a year's certificate with two weeks left", [[certificate(0, 365), 1]], 351, ["365"]],
  [
    "a year's certificate that was renewed",
    [
      [certificate(0, 365), 1],
      [certificate(340, 705), 340],
    ],
    351,
    [],
  ],
  [
    "one that was renewed only on another machine",
    [
      [certificate(0, 365), 1],
      [certificate(340, 705, { address: "10.0.0.8" }), 340],
    ],
    351,
    ["365"],
  ],
  [
    "one that is presented again after its successor",
    [
      [certificate(0, 365), 1],
      [certificate(340, 705), 340],
      [certificate(0, 365), 350],
    ],
    351,
    ["365"],
  ],
  ["a day's certificate on a connection that outlasts it", [[certificate(0, 1), 0.6]], 9, []],
  ["a day's certificate that is presented in its last hours", [[certificate(0, 1), 0.9]], 0.9, ["1"]],
])("%s", (_, connections, day, serials) => {
  const certificates = new ClientCertificates();
  for (const [presented, openedDay] of connections) certificates.opened(presented, openedDay * dayMs);
  expect(certificates.report(day * dayMs).expiring.map(({ serial }) => serial)).toEqual(serials);
});

test("an authority is listed until its last connection closes, apart from another with its name", () => {
  const certificates = new ClientCertificates();
  const listed = () => certificates.report(0).authorities.map(({ fingerprint }) => fingerprint);
  const [first, second] = [1, 2].map(() => certificates.opened(certificate(0, 9), 0));
  certificates.opened(certificate(0, 9, { authority: { name: "ca", fingerprint: "B" } }), 0);
  first();
  expect(listed()).toEqual(["A", "B"]);
  second();
  expect(listed()).toEqual(["B"]);
});
