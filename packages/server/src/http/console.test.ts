import { beforeEach, expect, test } from "vitest";
import { accessHandler, type ConsoleFile, createConsole, reportHandler, revisionsHandler } from "./console.js";
import { guarding } from "./guarded-exchange.js";
import { ask } from "./testing/fake-exchange.js";

const bytes = (text: string) => new TextEncoder().encode(text);

let files: Map<string, ConsoleFile>;
let reads: string[];

beforeEach(() => {
  files = new Map([["index.html", { plain: bytes("<html>"), br: bytes("smaller"), gzip: bytes("zipped"), tag: "1" }]]);
  reads = [];
});

const handler = () => {
  const read = async (name: string) => {
    reads.push(name);
    return files.get(name);
  };
  return guarding(
    createConsole({
      read,
      lastHour: reportHandler(() => '{"secondsAgo":[]}'),
      cluster: reportHandler(() => "{}"),
      revisionTimes: revisionsHandler(JSON.stringify),
    }),
    {
      log: () => undefined,
    },
  );
};

test("gives out its files and no others, each read once", async () => {
  const console = handler();
  const page = await ask(console, "/console/");
  expect(page).toMatchObject({ status: 200, body: "<html>" });
  expect(page.responseHeaders).toMatchObject({ "content-type": "text/html; charset=utf-8", etag: 'W/"1"' });
  expect((await ask(console, "/console/index.html")).body).toBe("<html>");
  expect((await ask(console, "/console/../etc/passwd")).status).toBe(404);
  expect((await ask(console, "/console/other.js")).status).toBe(404);
  expect((await ask(console, "/console/", { method: "POST" })).status).toBe(405);
  expect(reads).toEqual(["index.html"]);
});

test("no script but its own can run, nor can it be framed", async () => {
  const { responseHeaders } = await ask(handler(), "/console/");
  const policy = responseHeaders["content-security-policy"];
  expect(policy).toContain("default-src 'none'; script-src 'self';");
  expect(policy).toContain("frame-ancestors 'none'");
  expect(policy).not.toContain("unsafe");
});

test.for([
  ["gzip, deflate, br, zstd", "br", "smaller"],
  ["BR", "br", "smaller"],
  ["*", "br", "smaller"],
  ["deflate, gzip;q=0.5", "gzip", "zipped"],
  ["br;Q=0, gzip", "gzip", "zipped"],
  ["br;q=0.1, gzip", "gzip", "zipped"],
  ["br;q=0, *", "gzip", "zipped"],
  ["gzip;q=0, zstd", undefined, "<html>"],
  ["x-br", undefined, "<html>"],
  ["br;q=much", undefined, "<html>"],
  ["", undefined, "<html>"],
])("a client that accepts '%s' gets the coding %s", async ([accepted, coding, body]) => {
  const page = await ask(handler(), "/console/", { headers: { "accept-encoding": accepted } });
  expect([page.responseHeaders["content-encoding"], page.body]).toEqual([coding, body]);
});

test.for(['W/"0", "1"', 'W/"1"', "*"])("is not sent again to a client that has %s", async (tags) => {
  const known = await ask(handler(), "/console/", { headers: { "if-none-match": tags } });
  expect(known).toMatchObject({ status: 304, body: "" });
});

test("says when it was not built, and looks again", async () => {
  files.clear();
  const console = handler();
  expect(await ask(console, "/console/")).toMatchObject({
    status: 503,
    body: expect.stringContaining("npm run build"),
  });
  files.set("index.html", { plain: bytes("now"), br: bytes(""), gzip: bytes(""), tag: "2" });
  expect((await ask(console, "/console/")).body).toBe("now");
});

test("shows the last hour as it is now, and never as anything but data", async () => {
  const answer = await ask(handler(), "/console/last-hour.json");
  expect(answer).toMatchObject({ status: 200, body: '{"secondsAgo":[]}' });
  expect(answer.responseHeaders).toMatchObject({
    "cache-control": "no-store",
    "content-type": "application/json",
    "x-content-type-options": "nosniff",
  });
});

test("revision times are served for a list of up to 100 numbers", async () => {
  const get = (list: string) => ask(handler(), `/console/revision-times.json?revisions=${list}`);
  expect(await get("3,20")).toMatchObject({ status: 200, body: "[3,20]" });
  for (const list of ["", "3,", "-1", "1e3", Array(101).fill(1).join()]) expect((await get(list)).status).toBe(400);
});

test("a file that could not be read is read again for the next request", async () => {
  const console = handler();
  const readable = files;
  files = { get: () => Promise.reject(new Error("EMFILE")) };
  expect((await ask(console, "/console/")).status).toBe(500);
  files = readable;
  expect((await ask(console, "/console/")).body).toBe("<html>");
});

test("access.json names a certificate's user only where the gateway would act as that user", async () => {
  const report = ({ trustsCertificates = true, headers = {}, state = { isEnabled: true, revision: 7 } } = {}) =>
    new Promise((resolve) => {
      const exchange = { method: "GET", target: "/", headers, peer: { commonName: "shop" }, fail: resolve };
      const respond = (status, _, body) => resolve(status === 200 ? JSON.parse(body) : status);
      accessHandler(() => state ?? undefined, { trustsCertificates })({ ...exchange, respond });
    });
  const state = { isEnabled: true, revision: "7" };
  expect(await report()).toEqual({ ...state, certificateUser: "shop" });
  expect(await report({ trustsCertificates: false })).toEqual(state);
  expect(await report({ headers: { "x-forwarded-for": "10.0.0.7" } })).toEqual(state);
  expect(await report({ state: null })).toBe(404);
});
