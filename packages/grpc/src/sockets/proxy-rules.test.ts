import { expect, test } from "vitest";
import { isExempt, parseProxy, proxyVariable } from "./proxy-rules.js";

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
  ["192.0.2.7", "192.0.2.7:443", true],
  ["192.0.2.7", "192.0.2.7:80", false],
  ["::ffff:192.0.2.7", "192.0.2.0/24", true],
  ["fe80::1%eth0", "fe80::/10", true],
  ["s3.example.test", "*:443", false],
  ["::1", "", true],
  ["::ffff:127.0.0.1", "", true],
  ["etcd.localhost", "", false],
  ["localhost", "", true],
  ["127.0.0.2", "", true],
])("%s with NO_PROXY=%s is reached directly: %s", (host, noProxy, expected) => {
  expect(isExempt({ host, port: 443 }, noProxy)).toBe(expected);
});

test("a variable in upper case comes first, unless it is empty", () => {
  expect(proxyVariable({ HTTPS_PROXY: "a", https_proxy: "b" }, "HTTPS_PROXY")).toBe("a");
  expect(proxyVariable({ NO_PROXY: "", no_proxy: "b" }, "NO_PROXY")).toBe("b");
});

test.each([
  ["proxy.test:3128", "http://proxy.test:3128/"],
  ["app:p@ss@proxy.test", "http://app:p%40ss@proxy.test/"],
  ["HTTPS://[2001:db8::1]:3128/", "https://[2001:db8::1]:3128/"],
  ["socks5://proxy.test", undefined],
  ["http://app:12/34@proxy.test", undefined],
  ["http://app:se#cret@proxy.test", undefined],
])("the proxy %s is %s", (value, expected) => {
  expect(parseProxy(value)?.href).toBe(expected);
});
