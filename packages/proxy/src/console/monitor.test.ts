import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, expect, test } from "vitest";
import { memberRequests } from "./member-request.js";
import { ClusterMonitor } from "./monitor.js";

const servers: Server[] = [];

afterEach(() => {
  for (const server of servers.splice(0)) server.close().closeAllConnections();
});

/** Three members that respond as Go's do with authentication enabled. */
async function cluster() {
  const state = { leader: "b", tokensSeenBy: new Set<string>(), report: "{}", metrics: "", hasServed: true };
  const members: { ID: string; name: string; clientURLs: string[] }[] = [];
  for (const id of ["a", "b", "c"]) {
    const server = createServer(({ url, headers }, response) => {
      if (headers.authorization !== undefined) state.tokensSeenBy.add(id);
      const raft = { id, term: 2, vote: "b", commit: 9, applied: 8, lead: state.leader };
      if (!state.hasServed && url !== "/console/cluster.json") response.writeHead(503).end();
      else if (url === "/debug/vars") response.end(JSON.stringify({ "raft.status": raft }));
      else if (url === "/console/cluster.json") response.end(state.report);
      else if (url === "/metrics") {
        response.write(id === state.leader ? state.metrics : "");
        response.end(
          `etcd_network_active_peers{Local="a",Remote="b"} 1\netcd_network_active_peers{Local="a",Remote="c"} 0\netcd_network_known_peers{Local="a",Remote="c"} 1\n`,
        );
      } else response.writeHead(headers.authorization === "token" ? 200 : 400).end(JSON.stringify({ members }));
    });
    servers.push(server);
    await once(server.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    members.push({ ID: String(Number.parseInt(id, 16)), name: `name-${id}`, clientURLs: [url] });
  }
  const endpoints = members.slice(0, 2).map(({ clientURLs }) => new URL(clientURLs[0] ?? ""));
  return { state, endpoints, monitor: new ClusterMonitor({ endpoints, send: memberRequests({}) }) };
}

const patience = { timeout: 120_000 };

test("every member is probed, but only named endpoints get the token, and only its holder gets names", async () => {
  const { state, endpoints, monitor } = await cluster();
  const probes = async (token?: string) =>
    (await monitor.report(token)).members.map(({ name, probe }) => `${name} ${probe.kind}`);
  expect(await probes()).toEqual([" responded", " responded", " skipped"]);
  expect(monitor.endpoint).toBe(endpoints[1]);
  await expect
    .poll(() => probes("token"), patience)
    .toEqual(["name-a responded", "name-b responded", "name-c responded"]);
  expect([...state.tokensSeenBy]).toEqual(["b"]);
  expect(JSON.stringify(await monitor.report("wrong"))).not.toMatch(/name-|127\.0/);
});

test("when the leader dies, requests go to another endpoint, and the last leader is remembered", async () => {
  const { state, endpoints, monitor } = await cluster();
  await monitor.report("token");
  servers[1]?.close().closeAllConnections();
  state.leader = "0";
  await expect
    .poll(async () => (await monitor.report("token")).members.slice(0, 2).map(({ probe }) => probe), patience)
    .toMatchObject([
      { kind: "responded", view: { leader: "0", lastLeader: "11", committedIndex: 9, connected: ["11"] } },
      { kind: "failed" },
    ]);
  expect(monitor.endpoint).toBe(endpoints[0]);
});

const backup = { kind: "continuous", lagSeconds: 70 };

test.each([
  ["cluster report", { report: JSON.stringify({ members: [{ probe: { view: { id: "11", backup } } }] }) }],
  ["metrics", { metrics: "etcd_ts_backup_lag_seconds 70\n" }],
])("a backup that is behind is seen in a member's %s", async (_, responses) => {
  const { state, monitor } = await cluster();
  Object.assign(state, responses);
  expect((await monitor.report("token")).members[1]?.probe.view?.backup).toMatchObject(backup);
});

test("a member that has had no quorum since its start is seen in its report", async () => {
  const { state, monitor } = await cluster();
  const own = { kind: "responded", view: { id: "10", leader: "0", connected: [] } };
  const members = ["10", "11", "12"].map((id) => ({ id, probe: id === "10" ? own : { kind: "failed" } }));
  Object.assign(state, { hasServed: false, report: JSON.stringify({ servedBy: "10", members }) });
  servers[1]?.close();
  expect(await monitor.report(undefined)).toMatchObject({
    servedBy: "10",
    members: [{ probe: own }, { id: "11" }, { id: "12" }],
  });
});
