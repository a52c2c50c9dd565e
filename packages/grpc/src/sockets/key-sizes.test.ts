import { expect, test } from "vitest";
import { withGoKeySizes } from "./key-sizes.js";

test("a list of TLS 1.3 suites still allows no earlier version", () => {
  expect(withGoKeySizes({ ciphers: "TLS_AES_128_GCM_SHA256", minVersion: "TLSv1.2" }).minVersion).toBe("TLSv1.3");
  expect(withGoKeySizes({ ciphers: "TLS_AES_128_GCM_SHA256:AES128-SHA", minVersion: "TLSv1.2" })).toEqual({
    ciphers: "TLS_AES_128_GCM_SHA256:AES128-SHA:!kDHE:@SECLEVEL=1",
    minVersion: "TLSv1.2",
  });
});

test("a security level that the operator has chosen stays", () => {
  expect(withGoKeySizes({ ciphers: "DEFAULT@SECLEVEL=2" })).toEqual({ ciphers: "DEFAULT@SECLEVEL=2" });
});
