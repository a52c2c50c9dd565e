import { expect, test } from "vitest";
import type { Network } from "../env.js";
import { refusesConnections } from "./port-probe.js";

const failure = (code: string) => Object.assign(new Error(code), { code });
const refused = failure("ECONNREFUSED");

test.each([
  ["refuses", [refused], true],
  ["refuses over IPv4 on a host without IPv6", [new AggregateError([failure("EADDRNOTAVAIL"), refused])], true],
  ["refuses at one address and is silent at another", [new AggregateError([refused, failure("ETIMEDOUT")])], false],
  ["refuses at one URL and responds at another", [refused, undefined], false],
  ["resets the connection", [failure("ECONNRESET")], false],
  ["cannot be routed to", [failure("ENETUNREACH")], false],
  ["has no URL", [], false],
])("a peer that %s", async (_name, errors, expected) => {
  const left = [...errors];
  const openStream = () => {
    const error = left.shift();
    return error === undefined ? Promise.resolve({ close: () => {} }) : Promise.reject(error);
  };
  const urls = errors.map((_, i) => `http://peer-${i}`);
  expect(await refusesConnections({ openStream } as unknown as Network, urls, 1000)).toBe(expected);
});
