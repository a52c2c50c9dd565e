import { expect, test } from "vitest";
import { isExempt } from "./proxy-agents.js";

test.each([
  ["s3.example.test", "", false],
  ["s3.example.test", "*", true],
  ["s3.example.test", "other.test, EXAMPLE.test", true],
  ["s3.example.test", ".example.test", true],
  ["s3.example.test", "*.example.test", true],
  ["example.test", ".example.test", false],
  ["s3.example.test", "ample.test", false],
  ["s3.example.test", "example.test:443", true],
  ["s3.example.test", "example.test:80", false],
  ["192.0.2.7", "192.0.2.0/24", true],
  ["192.0.2.7", "192.0.2.0/30,2.7,192.0.2.0/99,192.0.2.0/", false],
  ["2001:db8::1", "[2001:db8:0::1]:443", true],
  ["2001:db8::1", "2001:db8::/32", true],
  ["localhost", "", true],
  ["127.0.0.2", "", true],
])("%s with NO_PROXY=%s is reached directly: %s", (host, noProxy, expected) => {
  expect(isExempt({ host, port: 443 }, noProxy)).toBe(expected);
});
