import { urlToHttpOptions } from "node:url";
import { expect, test } from "vitest";
import { ZonedUrl } from "./zoned-url.js";

test.each([
  ["http://[fe80::1%25eth0]:5", "http://[fe80::1%25eth0]:5", "fe80::1%eth0"],
  ["https://u@[FE80:0::1%eth0.7]:5/a?b=]", "https://[fe80::1%25eth0.7]:5", "fe80::1%eth0.7"],
  ["http://[fe80::1%252]:5", "http://[fe80::1%252]:5", "fe80::1%2"],
  ["http://[::1]:5/[::1%25x]", "http://[::1]:5", "::1"],
  ["http://a:5", "http://a:5", "a"],
])("%s has the origin %s, and a request goes to %s", (text, origin, hostname) => {
  const url = new ZonedUrl("/metrics", new ZonedUrl(text));
  expect(url.origin).toBe(origin);
  expect(urlToHttpOptions(url)).toMatchObject({ hostname, port: 5, path: "/metrics" });
  expect(url.host).not.toContain("%");
});

test("another host does not get the zone of the base", () => {
  expect(new ZonedUrl("//[fe80::2]:5/", "http://[fe80::1%25eth0]:5").href).toBe("http://[fe80::2]:5/");
});

test.each(["http://[fe80::1%]:5", "http://[fe80::1%25a/b]:5", "http://[1.2.3.4%25eth0]:5"])("%s is no URL", (text) => {
  expect(ZonedUrl.canParse(text)).toBe(false);
});
