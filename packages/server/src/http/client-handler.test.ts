import { beforeEach, describe, expect, test, vi } from "vitest";
import { parseUrlList } from "../config/member-url.js";
import { MemberMetrics } from "../metrics/member-metrics.js";
import {
  type ClientHandlerParts,
  createClientHandler,
  createMetricsHandler,
  type MemberProbe,
  type RaftStatus,
} from "./client-handler.js";
import { type HostRuleOptions, hostRule } from "./hosts.js";
import { ask, type FakeRequest } from "./testing/fake-exchange.js";

// Bodies and headers are those of etcd 3.7.3, asked with curl.

const raftStatus: RaftStatus = {
  id: 0x2e1259d415f2a040n,
  term: 2,
  vote: 0x2e1259d415f2a040n,
  commit: 8,
  lead: 0x2e1259d415f2a040n,
  raftState: "StateLeader",
  applied: 8,
  leadTransferee: 0n,
  progress: [{ id: 0x2e1259d415f2a040n, match: 8, next: 9, state: "StateReplicate" }],
};

interface State {
  alarms: string[];
  hasLeader: boolean;
  isLearner: boolean;
  serializableError: string | undefined;
  linearizableError: string | undefined;
  clusterVersion: string | undefined;
}

let state: State;
let counts: MemberMetrics;

beforeEach(() => {
  state = {
    alarms: [],
    hasLeader: true,
    isLearner: false,
    serializableError: undefined,
    linearizableError: undefined,
    clusterVersion: "3.7.0",
  };
  counts = new MemberMetrics({ extensive: false });
});

const probe: MemberProbe = {
  alarms: () => state.alarms,
  hasLeader: () => state.hasLeader,
  isLearner: () => state.isLearner,
  isCorrupt: () => false,
  serializableRead: async () => state.serializableError,
  linearizableRead: async () => state.linearizableError,
  clusterVersion: () => state.clusterVersion,
  storageVersion: () => state.clusterVersion,
  raftStatus: () => raftStatus,
};

function parts(access: Partial<ClientHandlerParts["access"]> = {}): ClientHandlerParts {
  return {
    probe,
    counts,
    metrics: { contentType: "text/plain; version=0.0.4; charset=utf-8", exposition: async () => "up 1\n" },
    logger: { log: () => undefined },
    access: { cors: ["*"], hosts: () => true, ...access },
    process: {
      runtimeVersion: "node v20.19.0",
      commandLine: ["etcd", "--name=a"],
      fileDescriptorLimit: 1024,
      memory: () => ({ HeapAlloc: 5 }),
    },
    gateway: (exchange) => exchange.respond(200, {}, `gateway ${exchange.target}`),
    console: (exchange) => exchange.respond(200, {}, `console ${exchange.target}`),
  };
}

function get(target: string, request?: FakeRequest) {
  return ask(createClientHandler(parts()), target, request);
}

const plain = { "content-type": "text/plain; charset=utf-8", "x-content-type-options": "nosniff" };

describe("health", () => {
  test("good", async () => {
    expect(await get("/health")).toMatchObject({
      status: 200,
      responseHeaders: { "content-type": "text/plain; charset=utf-8" },
      body: '{"health":"true","reason":""}',
    });
    expect(counts.healthSuccesses).toBe(1);
  });

  test.each([
    ["/health", { alarms: ["NOSPACE", "CORRUPT"] }, "ALARM NOSPACE"],
    ["/health?exclude=NOSPACE", { alarms: ["NOSPACE", "CORRUPT"] }, "ALARM CORRUPT"],
    ["/health?exclude=CORRUPT", { alarms: ["NOSPACE"] }, "ALARM NOSPACE"],
    ["/health", { alarms: ["FIRE"] }, "ALARM UNKNOWN"],
    ["/health", { hasLeader: false }, "RAFT NO LEADER"],
    ["/health", { linearizableError: "etcdserver: request timed out" }, "RANGE ERROR:etcdserver: request timed out"],
    ["/health?serializable=true", { serializableError: "gone" }, "RANGE ERROR:gone"],
  ])("%s with %j: %s", async (target, change: Partial<State>, reason) => {
    Object.assign(state, change);
    const answer = await get(target);
    expect(answer).toMatchObject({ status: 503, body: `{"health":"false","reason":"${reason}"}\n` });
    expect(answer.responseHeaders).toMatchObject(plain);
    expect(counts.healthFailures).toBe(1);
  });

  test.each([
    ["/health?exclude=NOSPACE&exclude=CORRUPT", { alarms: ["NOSPACE", "CORRUPT"] }],
    ["/health?serializable=true", { hasLeader: false, linearizableError: "x" }],
    ["/health?serializable=yes", { serializableError: "x" }],
  ])("%s with %j is good", async (target, change: Partial<State>) => {
    Object.assign(state, change);
    expect((await get(target)).status).toBe(200);
  });
});

describe("livez and readyz", () => {
  test.each([
    ["/livez", "ok\n"],
    ["/livez?verbose", "[+]serializable_read ok\nok\n"],
    ["/livez/serializable_read", "ok\n"],
    ["/livez/serializable_read?verbose", "[+]serializable_read ok\nok\n"],
    ["/readyz", "ok\n"],
    [
      "/readyz?verbose=false",
      "[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\n[+]non_learner ok\nok\n",
    ],
    [
      "/readyz?exclude=serializable_read&exclude=foo&verbose",
      "[+]data_corruption ok\n[+]linearizable_read ok\n[+]non_learner ok\nok\n",
    ],
  ])("%s", async (target, body) => {
    expect(await get(target)).toMatchObject({ status: 200, body, responseHeaders: plain });
  });

  test("a member that finds itself a learner while it catches up is not ready", async () => {
    vi.spyOn(probe, "linearizableRead").mockImplementationOnce(async () => {
      await Promise.resolve();
      state.isLearner = true;
    });
    expect((await get("/readyz")).status).toBe(503);
  });

  test("failures list every check that ran", async () => {
    Object.assign(state, { alarms: ["CORRUPT"], isLearner: true, linearizableError: "etcdserver: no leader" });
    expect(await get("/readyz")).toMatchObject({
      status: 503,
      responseHeaders: plain,
      body: `[-]data_corruption failed: alarm activated: CORRUPT
[+]serializable_read ok
[-]linearizable_read failed: etcdserver: no leader
[-]non_learner failed: not supported for learner

`,
    });
    expect((await get("/readyz/data_corruption")).body).toBe("[-]data_corruption failed: alarm activated: CORRUPT\n\n");
    expect((await get("/livez")).status).toBe(200);
    expect(counts.healthCheck.with("data_corruption", "readyz").value).toBe(0);
    expect(counts.healthChecks.with("data_corruption", "error", "readyz").value).toBe(2);
    expect(counts.healthChecks.with("serializable_read", "success", "livez").value).toBe(1);
  });

  test.each(["/livez/foo", "/livez/", "/readyz/", "/health/", "/foo", "/", "/version/"])(
    "%s is not there",
    async (path) => {
      expect(await get(path)).toMatchObject({ status: 404, body: "404 page not found\n", responseHeaders: plain });
    },
  );
});

describe("other paths", () => {
  test("version", async () => {
    expect(await get("/version")).toMatchObject({
      status: 200,
      responseHeaders: { "content-type": "application/json" },
      body: '{"etcdserver":"3.7.5","etcdcluster":"3.7.0","storage":"3.7.0"}',
    });
    state.clusterVersion = undefined;
    expect((await get("/version")).body).toBe('{"etcdserver":"3.7.5","etcdcluster":"not_decided","storage":"unknown"}');
  });

  test.each(["/version", "/health", "/livez", "/readyz?verbose"])("POST %s is not allowed", async (target) => {
    for (const method of ["POST", "HEAD"]) {
      const answer = await get(target, { method });
      expect(answer).toMatchObject({ status: 405, body: "Method Not Allowed\n" });
      expect(answer.responseHeaders).toMatchObject({ ...plain, allow: "GET" });
    }
  });

  test("metrics, whatever the method", async () => {
    expect(await get("/metrics", { method: "POST" })).toMatchObject({ status: 200, body: "up 1\n" });
  });

  test("debug variables", async () => {
    const answer = await get("/debug/vars");
    expect(answer.responseHeaders["content-type"]).toBe("application/json; charset=utf-8");
    expect(answer.body.split("\n")[1]).toBe('"cmdline": ["etcd","--name=a"],');
    expect(JSON.parse(answer.body)["raft.status"]).toEqual({
      id: "2e1259d415f2a040",
      term: 2,
      vote: "2e1259d415f2a040",
      commit: 8,
      lead: "2e1259d415f2a040",
      raftState: "StateLeader",
      applied: 8,
      progress: { "2e1259d415f2a040": { match: 8, next: 9, state: "StateReplicate" } },
      leadtransferee: "0",
    });
  });

  test("unclean paths and /v3 are redirected", async () => {
    expect(await get("//version")).toMatchObject({
      status: 307,
      responseHeaders: { location: "/version", "content-type": "text/html; charset=utf-8" },
      body: '<a href="/version">Temporary Redirect</a>.\n\n',
    });
    expect((await get("/a/../health?x=1")).responseHeaders).toMatchObject({ location: "/health?x=1" });
    expect((await get("/v3")).responseHeaders).toMatchObject({ location: "/v3/" });
    expect(await get("/v3", { method: "POST" })).toMatchObject({ status: 307, body: "" });
  });

  test("the gateway, also by its old name", async () => {
    expect((await get("/v3/kv/range")).body).toBe("gateway /v3/kv/range");
    expect((await get("/v3beta/kv/range?a=1")).body).toBe("gateway /v3/kv/range?a=1");
    const { gateway: _, ...rest } = parts();
    const without = createClientHandler({ ...rest, gateway: undefined });
    expect((await ask(without, "/v3/kv/range")).status).toBe(404);
  });

  test("the console", async () => {
    expect((await get("/console")).responseHeaders).toMatchObject({ location: "/console/" });
    expect((await get("/console/")).body).toBe("console /console/");
  });

  test("a metrics listener serves metrics and health only", async () => {
    const handler = createMetricsHandler(parts());
    const health = await ask(handler, "/health");
    expect(health.status).toBe(200);
    expect(health.responseHeaders).not.toHaveProperty("access-control-allow-origin");
    expect((await ask(handler, "/metrics")).body).toBe("up 1\n");
    expect((await ask(handler, "/version")).status).toBe(404);
    expect((await ask(handler, "/debug/vars")).status).toBe(404);
    expect((await ask(handler, "/console/")).status).toBe(404);
  });

  test("a handler that fails is answered 500 and logged", async () => {
    const lines: unknown[] = [];
    const failing = {
      ...parts(),
      logger: { log: (...line: unknown[]) => void lines.push(line) },
      probe: { ...probe, linearizableRead: () => Promise.reject(new Error("boom")) },
    };
    const answer = await ask(createClientHandler(failing), "/health");
    expect(answer).toMatchObject({ status: 500, body: '{"code":13,"message":"etcdserver: internal error"}' });
    const fields = { method: "GET", path: "/health", error: expect.stringMatching(/^Error: boom\n {4}at /) };
    expect(lines).toEqual([["error", "failed to serve an HTTP request", fields]]);
  });

  test("targets that are no plain path", async () => {
    expect((await get("/v3beta/kv/range?a=1")).body).toBe("gateway /v3/kv/range?a=1");
    expect(await get("?a=1")).toMatchObject({ status: 307, responseHeaders: { location: "/?a=1" } });
    expect(await get("*")).toMatchObject({ status: 400, body: "" });
  });
});

describe("access", () => {
  const cors = {
    "access-control-allow-headers": "accept, content-type, authorization",
    "access-control-allow-methods": "POST, GET, OPTIONS, PUT, DELETE",
  };

  test("every answer carries the CORS headers when all origins are allowed", async () => {
    expect((await get("/version")).responseHeaders).toMatchObject({ ...cors, "access-control-allow-origin": "*" });
    expect((await get("/foo")).responseHeaders).toMatchObject({ ...cors, "access-control-allow-origin": "*" });
    expect(await get("/foo", { method: "OPTIONS" })).toMatchObject({ status: 200, body: "" });
  });

  test("only listed origins get them, and only their pages are answered", async () => {
    const handler = createClientHandler(parts({ cors: ["http://a:1", "https://b:2"] }));
    const from = (origin: string) => ask(handler, "/health", { headers: { origin } });
    expect((await from("http://a:1")).responseHeaders).toMatchObject({ "access-control-allow-origin": "http://a:1" });
    const other = await from("http://x:1");
    expect(other.status).toBe(403);
    expect(other.responseHeaders).not.toHaveProperty("access-control-allow-origin");
  });

  test.each([
    ["https://app.test", 200],
    ["http://app.test", 403],
    ["https://app.test:444", 403],
    ["null", 403],
  ])("with the default port listed, %s gets %i", async (origin, status) => {
    const handler = createClientHandler(parts({ cors: ["https://App.test:443", "unix://a"] }));
    expect((await ask(handler, "/version", { headers: { origin } })).status).toBe(status);
  });

  describe("without --cors", () => {
    const handler = createClientHandler(parts({ cors: [] }));
    const host = "localhost:2379";

    test.each([
      ["POST", { origin: "http://evil.com" }],
      ["POST", { origin: "http://evil.com", "content-type": "text/plain" }],
      ["OPTIONS", { origin: "http://evil.com", "access-control-request-method": "POST" }],
      // Pages of files and sandboxes, of another port, of a name that only looks like ours.
      ["POST", { origin: "null" }],
      ["GET", { origin: "http://localhost:3000" }],
      ["GET", { origin: "http://localhost:2379.evil.com" }],
      ["GET", { origin: "http://evil.com/localhost:2379" }],
      ["GET", { origin: "" }],
      ["GET", { origin: "http://localhost:2379, http://evil.com" }],
      // A WebSocket is not kept from foreign pages by the browser.
      ["GET", { origin: "http://evil.com", connection: "Upgrade", upgrade: "websocket" }],
      // Images, scripts and frames come without an origin, forms of old browsers, too.
      ["GET", { "sec-fetch-site": "cross-site", "sec-fetch-mode": "no-cors", "sec-fetch-dest": "image" }],
      ["GET", { "sec-fetch-site": "same-site", "sec-fetch-mode": "navigate", "sec-fetch-dest": "iframe" }],
      ["POST", { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate", "sec-fetch-dest": "document" }],
    ])("%s with %j is refused", async (method, headers) => {
      const answer = await ask(handler, "/v3/kv/put", { method, headers: { host, ...headers } });
      expect(answer.status).toBe(403);
      expect(answer.body).toContain("--cors");
      expect(answer.responseHeaders).toEqual(plain);
    });

    test.each([
      ["POST", {}],
      ["POST", { "content-type": "text/plain" }],
      ["POST", { origin: "http://localhost:2379", "sec-fetch-site": "same-origin" }],
      ["POST", { origin: "HTTP://LocalHost:2379" }],
      ["POST", { origin: "https://etcd.example", host: "etcd.example:443" }],
      ["POST", { origin: "http://[::1]:2379", host: "[::1]:2379" }],
      ["OPTIONS", {}],
      ["GET", { "sec-fetch-site": "none", "sec-fetch-mode": "navigate", "sec-fetch-dest": "document" }],
      ["GET", { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate", "sec-fetch-dest": "document" }],
    ])("%s with %j is answered", async (method, headers) => {
      const answer = await ask(handler, "/v3/kv/put", { method, headers: { host, ...headers } });
      expect(answer.status).toBe(200);
      expect(answer.responseHeaders).not.toHaveProperty("access-control-allow-origin");
    });
  });

  describe("hosts", () => {
    const urls = (text: string) => {
      const parsed = parseUrlList(text);
      if (parsed.kind !== "ok") throw new Error(text);
      return parsed.value;
    };
    const asked = (options: Partial<HostRuleOptions>) => {
      const local = urls("http://127.0.0.1:2379,http://localhost:1,http://[::1]:2379,unix://x:1");
      const hosts = hostRule({ whitelist: [], listenUrls: local, advertisedUrls: [], ...options });
      const handler = createClientHandler(parts({ hosts }));
      return async (host: string | undefined, peer: FakeRequest["peer"] = {}) =>
        (await ask(handler, "/health", { headers: host === undefined ? {} : { host }, peer })).status;
    };

    test("--host-whitelist is etcd's", async () => {
      const to = asked({ whitelist: ["foo", "::1"] });
      for (const host of ["foo", "foo:123", "[::1]:2"]) expect(await to(host)).toBe(200);
      for (const host of ["127.0.0.1:2379", "FOO:1", "[::2]:2", ""]) expect(await to(host)).toBe(421);
      expect(await to("other", { tls: true })).toBe(200);
      expect(await asked({ whitelist: ["a", "*"] })("evil.com")).toBe(200);
      const refused = await ask(createClientHandler(parts({ hosts: () => false })), "/health", {
        headers: { host: "127.0.0.1:1" },
      });
      expect(refused.responseHeaders).toEqual(plain);
      expect(refused.body).toHaveLength(371);
      expect(refused.body).toContain('- e.g. etcd --host-whitelist "127.0.0.1"\n');
    });

    test("a member for this machine alone answers to its names only", async () => {
      const to = asked({ advertisedUrls: urls("http://etcd.test:2379") });
      for (const host of ["localhost", "LOCALHOST.:2379", "a.localhost:1", "127.0.0.1:1", "[::1]:2379", "10.0.0.1"]) {
        expect([host, await to(host)]).toEqual([host, 200]);
      }
      expect(await to("etcd.test:9")).toBe(200);
      for (const host of ["evil.com", "evil.com:2379", "127.0.0.1.evil.com", "localhost.evil.com:2379", "", "a:b:c"]) {
        expect([host, await to(host)]).toEqual([host, 421]);
      }
      // No browser: HTTP/1.0 without the header, a unix socket, TLS with a certificate of ours.
      expect(await to(undefined)).toBe(200);
      expect(await to("any", { address: "@" })).toBe(200);
      expect(await to("any", { tls: true })).toBe(200);
    });

    test("one that others reach answers to all names", async () => {
      expect(await asked({ listenUrls: urls("http://127.0.0.1:1,http://0.0.0.0:2379") })("evil.com")).toBe(200);
    });
  });
});

test.each([
  ["--host-whitelist", { hosts: () => false }, { headers: { host: "etcd.test:443" } }, { host: "etcd.test" }],
  ["--cors", { cors: [] }, { headers: { host: "a", origin: "https://app.test" } }, { origin: "https://app.test" }],
])("a refusal is logged with advice about %s", async (remedy, access, request, fields) => {
  const log = vi.fn();
  await ask(createClientHandler({ ...parts(), logger: { log } }), "/v3/kv/range", request);
  await ask(createClientHandler({ ...parts(access), logger: { log } }), "/v3/kv/range", request);
  const advice = expect.stringContaining(remedy);
  expect(log.mock.calls).toMatchObject([["warn", expect.stringContaining("rejecting"), { ...fields, advice }]]);
});
