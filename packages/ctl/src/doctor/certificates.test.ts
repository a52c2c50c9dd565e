import { readFileSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { readCertificates } from "./certificates.js";

/** The day on which the files were issued. `future-root` is valid from five days later. */
const nowMs = Date.UTC(2027, 0, 4, 18);
const fileOf = (names) => names.map((name) => readFileSync(new URL(`testdata/${name}.crt`, import.meta.url))).join("");

test.each([
  ["an unused cross-signed certificate", ["intermediate", "expired-cross-signed"], ["root"], [300, 3000]],
  ["a superseded intermediate", ["old-intermediate", "intermediate"], ["root"], [300, 3000]],
  ["an intermediate that --cacert supersedes", ["old-intermediate"], ["intermediate", "root"], [300, 3000]],
  ["a future authority beside the valid one", ["intermediate"], ["future-root", "root"], [300, 3000]],
  ["a needed intermediate that ends first", ["old-intermediate"], ["root"], [3, 3000]],
  ["a future authority alone", ["intermediate"], ["future-root"], [300, 6000]],
])("the days left of --cert and --cacert, with %s", async (_, chain, authorities, expected) => {
  vi.setSystemTime(nowMs);
  onTestFinished(() => void vi.useRealTimers());
  const tls = { cert: fileOf(["leaf", ...chain]), ca: fileOf(authorities) };
  const seen = await readCertificates({ state: { members: [] }, given: [] }, { tls });
  expect(seen.map(({ toMs }) => Math.round((toMs - nowMs) / 86_400_000))).toEqual(expected);
});
