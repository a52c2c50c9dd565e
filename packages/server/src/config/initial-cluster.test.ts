import { expect, test } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { checkedInitialCluster } from "./initial-cluster.js";

const listed = "http://10.0.0.1:2380";

/** Every name has the listed address from `knownAtMs` on. */
async function check(advertisedPeerUrls: string[], knownAtMs = 0) {
  const clock = new FakeClock();
  const dns = { addresses: async () => (clock.now() >= knownAtMs ? ["10.0.0.1"] : []) };
  const flags = { name: "a", initialCluster: `a=${listed}`, advertisedPeerUrls };
  const result = checkedInitialCluster({ clock, dns, logger: { log: () => {} } }, flags).catch(
    ({ message }) => message,
  );
  await clock.advance(31_000);
  return result;
}

test("an advertised name is waited for, for half a minute", async () => {
  expect(await check(["http://a.test:2380"], 29_000)).toEqual(new Map([["a", [listed]]]));
  expect(await check(["http://a.test:2380"], 31_000)).toContain('failed to resolve "http://a.test:2380"');
});

test("a URL that only one of the two flags has is named", async () => {
  const other = "http://10.0.0.2:2380";
  expect(await check([other])).toContain(`--initial-cluster has a=${listed} but missing from`);
  expect(await check([listed, other])).toContain(`--initial-advertise-peer-urls has ${other} but missing from`);
});
