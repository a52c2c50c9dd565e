import { once } from "node:events";
import { createServer } from "node:http";
import { createServer as createTcpServer } from "node:net";
import { absenceHeader } from "@etcd-ts/api";
import { expect, onTestFinished, test } from "vitest";
import { Recovery } from "./recovery.js";

function viewOf(id, more = {}) {
  const raft = { term: 2, vote: "0", leader: "0", lastLeader: "0", committedIndex: 9, appliedIndex: 9, revision: 5 };
  const log = { lastIndex: 9, lastTerm: 2, leaderlessTimeouts: 10 };
  return { id, clusterId: "10", memberIds: ["1", "2", "3"], connected: [], alarms: [], ...raft, log, ...more };
}

/** `respond` returns the status, the body and the headers, or nothing to drop the connection. */
async function listen(respond) {
  const server = createServer((request, response) => {
    const [status, body, headers] = respond(request) ?? [];
    if (status === undefined) return response.destroy();
    response.writeHead(status, { "content-type": "application/json", ...headers });
    response.end(typeof body === "string" ? body : JSON.stringify(body));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return { server, url: `http://127.0.0.1:${server.address().port}` };
}

/** The plan or the refusal for the loss of m2, m3 and m4, of which m2 has the peer URL. */
async function planWith(peerUrl, survivors = [], applies = false, code = undefined, stopped = [], timeoutMs = 60_000) {
  const member = (id, probe, peerUrls = []) => ({ id, name: `m${id}`, peerUrls, clientUrls: [], probe });
  const failed = { kind: "failed", error: "" };
  const members = [
    member("1", { kind: "responded", view: viewOf("1") }),
    ...[member("2", { ...failed, code }, [peerUrl]), member("3", failed), member("4", failed)],
    ...survivors.map((probe) => member("5", probe)),
  ];
  const report = { clusterId: "10", servedBy: "1", members };
  const survey = { kind: "survey", learnersMax: 1, leaseCount: 0, report };
  const { url } = await listen(({ method }) => (method === "POST" ? [200, survey] : [404, ""]));
  const connected = { endpoints: [url], timed: { timeoutMs }, login: { username: "root", password: "secret" } };
  let text = "";
  const out = (line) => {
    text += line;
  };
  await new Recovery({ out }, connected).run({ lost: ["m2", "m3", "m4"], stopped, applies }).catch(out);
  return text;
}

const goEtcd =
  (clusterId, clientURLs) =>
  ({ url }) =>
    url === "/members" ? [200, [{ id: 2, clientURLs }], { "x-etcd-cluster-id": clusterId }] : [404, ""];
const refusal = /^ExitError: m2 is named as lost, but responds with data/;
const doubt = /^Plan:(?!.*--apply).*ExitError: m2 may still run, because something responds at its peer URL http/s;
const plain = /^Plan:(?!.*(Warning|ExitError))/s;

test.each([
  ["the member", () => [200, viewOf("2")], refusal],
  ["the member on Go etcd", goEtcd("a", ["http://c2"]), refusal],
  ["Go etcd that may be a survivor", goEtcd("a", ["http://c2"]), doubt, [{ kind: "responded" }]],
  ["Go etcd without data", goEtcd("a"), doubt],
  ["Go etcd of another cluster", goEtcd("b", ["http://c2"]), doubt],
  ["the member without its data", () => [200, viewOf("2", { term: 1 })], doubt],
  ["a member that waits to join", () => [503, "", { [absenceHeader]: "waiting-to-join" }], plain],
  ["the same id in another cluster", () => [200, viewOf("2", { clusterId: "11" })], doubt],
  ["a proxy to the survivor", () => [200, viewOf("1")], plain],
  ["a proxy to nothing", () => [502, ""], doubt],
  ["a web server", () => [200, "<html>"], doubt],
  ["a port that closes the connection", () => undefined, doubt],
])("the peer URL of a lost member leads to %s", async (_, respond, expected, survivors = []) => {
  const credentials = [];
  const { url } = await listen((request) => {
    credentials.push(request.headers.authorization);
    return respond(request);
  });
  expect(await planWith(url, survivors)).toMatch(expected);
  expect(new Set(credentials)).toEqual(new Set([undefined]));
});

test("a closed peer port gives no warning", async () => {
  const { server, url } = await listen(() => undefined);
  await once(server.close(), "close");
  expect(await planWith(url)).toMatch(plain);
});

test.each(["http", "https"])(
  "a port that accepts %s and stays silent, as a frozen member's does, is doubtful",
  async (scheme) => {
    const server = createTcpServer((socket) => socket.on("error", () => {}).resume());
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close());
    const text = await planWith(`${scheme}://127.0.0.1:${server.address().port}`, [], true, undefined, [], 2000);
    expect(text).toMatch(doubt);
    expect(text).toContain("stays silent");
  },
);

test("a TLS server that refuses the operator's certificate stops the recovery, unless the member is known to be empty", async () => {
  // The alert "handshake failure". Source: RFC 8446 §6.
  const alert = Buffer.of(21, 3, 3, 0, 2, 2, 40);
  const server = createTcpServer((socket) => socket.on("error", () => {}).once("data", () => socket.end(alert)));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const url = `https://127.0.0.1:${server.address().port}`;
  expect(await planWith(url, [], true, "waiting-to-join")).toMatch(/^Plan:(?!.*peer URL).*m1 has not confirmed/s);
  const text = await planWith(url, [], true);
  expect(text).toMatch(doubt);
});

test("a port that may be the member's stops --apply, until that member is named in --stopped", async () => {
  const { url } = await listen(() => undefined);
  expect(await planWith(url, [], true)).toMatch(doubt);
  expect(await planWith(url, [], true, undefined, ["m3"])).toMatch(doubt);
  expect(await planWith(url, [], false, undefined, ["m2"])).toContain("--stopped=m2 --apply");
  expect(await planWith(url, [], true, undefined, ["m2"])).toMatch(/^Plan:(?!.*peer URL).*m1 has not confirmed/s);
});
