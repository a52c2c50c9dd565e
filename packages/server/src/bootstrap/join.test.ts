import { expect, test, vi } from "vitest";
import type { Env } from "../env.js";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { checkForgotNothing, checkNotBootstrapped, fetchCluster, fetchClusters, joinCluster } from "./join.js";

const member = (id: string, isLearner = false) =>
  `{"id":${id.charCodeAt(1)},"peerURLs":["http://${id}:2380"],"name":"${id}","clientURLs":[],"isLearner":${isLearner}}`;
const configured = new Map(["m1", "m2", "m3"].map((name) => [name, [`http://${name}:2380`]]));
const options = { name: "m3", maxLearners: 1 };

/** A network in which each member tells the members that it knows. */
function env(known: Readonly<Record<string, readonly string[] | undefined>>, version = "3.7"): Env {
  const post = async ({ url }: { readonly url: string }) => {
    const { hostname, pathname } = new URL(url);
    const members = known[hostname];
    if (members === undefined) throw new Error("connection refused");
    const texts: Record<string, string> = {
      "/members": `[${members.join(",")}]`,
      "/version": `{"etcdserver":"${version}.3","etcdcluster":"${version}.0"}`,
      "/downgrade/enabled": "false",
    };
    const body = new TextEncoder().encode(texts[pathname]);
    return { status: 200, headers: { "x-etcd-cluster-id": "abc" }, body };
  };
  return { network: { post }, logger: { log: () => {} } } as unknown as Env;
}

const all = [member("m1", true), member("m2"), member("m3")];
const old = [member("m1", true), member("m2")];

test("a member that does not know the new one yet does not keep it from joining", async () => {
  const { self, clusterId } = await joinCluster(env({ m1: old, m2: all }), configured, options);
  expect([self.name, clusterId]).toEqual(["m3", 0xabcn]);
});

test("a learner is not asked for its version if a voter responds, because it may be frozen", async () => {
  const { network, logger } = env({ m1: all, m2: all });
  const asked = [];
  const post = (request) => {
    asked.push(request.url);
    return network.post(request);
  };
  await joinCluster({ network: { post }, logger }, configured, options);
  expect(asked).toEqual(["http://m1:2380/members", "http://m2:2380/downgrade/enabled", "http://m2:2380/version"]);
  expect((await joinCluster(env({ m1: all }), configured, options)).self.name).toBe("m3");
});

test.each([
  ["has no quorum", async () => ({ status: 500 }), ["m2"]],
  ["cannot be reached", () => Promise.reject(new Error("connection refused")), ["m2", "m1"]],
])("a learner is asked about a downgrade only if no voter responds: the voter %s", async (_, voter, expected) => {
  const { network, logger } = env({ m1: all, m2: all });
  const asked = [];
  const post = (request) => {
    const { hostname, pathname } = new URL(request.url);
    if (pathname !== "/downgrade/enabled") return network.post(request);
    asked.push(hostname);
    return hostname === "m2" ? voter() : network.post(request);
  };
  await joinCluster({ network: { post }, logger }, configured, options);
  expect(asked).toEqual(expected);
});

test("when none knows it, the reason is what the first one told", async () => {
  const unequal = "member count is unequal";
  await expect(joinCluster(env({ m1: old, m2: old }), configured, options)).rejects.toThrow(unequal);
  const others = [...old, member("x9")];
  await expect(joinCluster(env({ m1: old, m2: others }), configured, options)).rejects.toThrow(unequal);
  await expect(joinCluster(env({ m2: old }), configured, options)).rejects.toThrow(unequal);
});

test("a cluster of 3.6 is joined, and one of 3.5 is refused with the step to take", async () => {
  expect((await joinCluster(env({ m2: all }, "3.6"), configured, options)).self.name).toBe("m3");
  await expect(joinCluster(env({ m2: all }, "3.5"), configured, options)).rejects.toThrow(
    /member 32 runs etcd 3\.5\.3.*upgrade every member of Go etcd to 3\.6/,
  );
});

test("nobody answers", async () => {
  await expect(joinCluster(env({}), configured, options)).rejects.toThrow("cannot fetch cluster info from peer urls");
});

test("a voter that has served and lost its data has to be added again", () => {
  const known = {
    id: 0x12n,
    peerUrls: ["http://m1:2380"],
    name: "m1",
    clientUrls: ["http://m1:2379"],
    isLearner: false,
  };
  expect(() => checkForgotNothing(known)).toThrow("remove it and add it again (etcdctl member remove 12;");
  checkForgotNothing({ ...known, isLearner: true });
  checkForgotNothing({ ...known, clientUrls: [] });
});

test.each([
  ["3.7.0", false, true],
  ["3.0.0", false, true],
  ["3.8.0", false, false],
  ["4.0.0", false, false],
  ["not_decided", false, false],
  ["3.8.0", true, true],
  ["3.7.0", true, false],
])("a cluster of version %s (downgrading: %s) can be joined: %s", async (version, isDowngrading, isJoined) => {
  const { network, logger } = env({ m2: all });
  const texts = { "/version": `{"etcdcluster" : "${version}"}`, "/downgrade/enabled": `${isDowngrading}\n` };
  const post = async (request) => {
    const [response, text] = [await network.post(request), texts[new URL(request.url).pathname]];
    if (request.method !== "GET" || request.responseBytesMax < response.body.length) throw new Error("refused");
    return text === undefined ? response : { ...response, body: Buffer.from(text) };
  };
  const outcome = await joinCluster({ network: { post }, logger }, configured, options).then(() => "joined", String);
  expect(outcome).toContain(isJoined ? "joined" : "incompatible with current running cluster");
});

test.each(["3.10", "10.0"])("one voter with the cluster version %s keeps a member from joining", async (version) => {
  const voters = [member("m1"), member("m2"), member("m3")];
  const [fitting, newer] = [env({ m1: voters }), env({ m2: voters }, version)];
  const post = (request) => fitting.network.post(request).catch(() => newer.network.post(request));
  await expect(joinCluster({ ...fitting, network: { post } }, configured, options)).rejects.toThrow("incompatible");
});

test.each([{ status: 503 }, { headers: {} }])("a response with %j describes no cluster", async (fault) => {
  const post = async (request) => ({ ...(await env({ m1: all }).network.post(request)), ...fault });
  expect(await fetchCluster({ network: { post } }, ["http://m1:2380"])).toBeUndefined();
});

test("the other members are asked in the order of their URLs, each with a time limit", async () => {
  const silent = env({});
  const post = vi.spyOn(silent.network, "post");
  await expect(joinCluster(silent, new Map([...configured].reverse()), options)).rejects.toThrow("cannot fetch");
  expect(post.mock.calls).toMatchObject(
    ["m1", "m2"].map((name) => [{ url: `http://${name}:2380/members`, timeoutMs: expect.any(Number) }]),
  );
});

test.each([
  ["x3", "joined as x3"],
  ["x2", "not part of the cluster"],
  ["x9", "no match found for existing member"],
])("a member that is listed under another host name is recognised by its address: %s", async (host, expected) => {
  const dns = { addresses: async (name) => [`192.0.2.${name[1]}`] };
  const resolving = { ...env({ m2: [...old, member(host)] }), dns, clock: new FakeClock() };
  expect(
    await joinCluster(resolving, configured, options).then(({ self }) => `joined as ${self.name}`, String),
  ).toContain(expected);
});

test("a founder that the others list may start if it has never served, and waits only briefly for them", async () => {
  const founders = env({ m2: all });
  const post = vi.spyOn(founders.network, "post");
  const [{ members }] = await fetchClusters(founders, ["http://m2:2380"]);
  await expect(checkNotBootstrapped(founders, members[2], configured)).resolves.toBeUndefined();
  for (const [{ timeoutMs }] of post.mock.calls) expect(timeoutMs).toBeLessThanOrEqual(2000);
});
