/** The resolver of all programs against a mock name server. `npm run soak -- names` does the same with whole clusters. */

import { execFile } from "node:child_process";
import { stat } from "node:fs/promises";
import { promisify } from "node:util";
import { parseHosts, parseResolvConf, Resolver } from "@etcd-ts/grpc";
import { afterEach, beforeEach, expect, test } from "vitest";
import { MockDns } from "../../harness/network/mock-dns.js";
import { freePort } from "../../harness/ports.js";

let dns: MockDns;
beforeEach(async () => {
  dns = await MockDns.start();
});
afterEach(() => dns.close());

/** A dropped query is waited for longer than a test may take, unless the test says otherwise. */
function resolverOf({ conf = "", hosts = "", timeoutMs = 600_000, ports = [dns.port], system = [] as string[] } = {}) {
  const servers = ports.map((port) => ({ host: "127.0.0.1", port }));
  return new Resolver({
    settings: () => ({ ...parseResolvConf(conf, "machine"), servers, timeoutMs }),
    hosts: () => parseHosts(hosts),
    systemUse: () => (system.length > 0 ? "last" : "never"),
    systemLookup: async () => system,
  });
}

const asked = (type: string) =>
  dns.queries.filter((query) => query.startsWith(`${type} `)).map((query) => query.split(" ")[1]);

test("names that hang delay neither a healthy name nor the disk, and each has one lookup in flight", async () => {
  const resolver = resolverOf();
  dns.names.set("healthy.test", { addresses: ["fd00::1", "10.0.0.1"] });
  for (let i = 0; i < 40; i++) {
    dns.names.set(`dead${i}.test`, { fault: "drop" });
    for (let redial = 0; redial < 10; redial++) void resolver.addresses(`dead${i}.test`);
  }
  expect(await resolver.addresses("Healthy.Test")).toEqual(["10.0.0.1", "fd00::1"]);
  expect((await stat(".")).isDirectory()).toBe(true);
  await expect.poll(() => asked("A").length).toBe(41);
});

test("a lookup that hangs does not keep the process alive", async () => {
  dns.names.set("dead.test", { fault: "drop" });
  dns.names.set("healthy.test", { addresses: ["10.0.0.1"] });
  const program = `
    import { Resolver, inForeground, parseHosts, parseResolvConf } from "@etcd-ts/grpc";
    const settings = { ...parseResolvConf(""), servers: [{ host: "127.0.0.1", port: ${dns.port} }], timeoutMs: 600_000 };
    const resolver = new Resolver({ settings: () => settings, hosts: () => parseHosts(""), systemUse: () => "never" });
    resolver.addresses("dead.test");
    console.log(...(await inForeground(resolver.addresses("healthy.test"))));`;
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program]);
  expect(stdout).toBe("10.0.0.1\n");
  expect(asked("A")).toContain("dead.test");
});

test("the last good address is used while DNS fails or is silent, until the name changes or is gone", async () => {
  const resolver = resolverOf();
  const lookUp = () => resolver.addresses("a.test").catch(({ code }) => code);
  dns.names.set("a.test", { fault: "fail" });
  await expect(resolver.addresses("a.test")).rejects.toThrow(
    `lookup a.test on 127.0.0.1:${dns.port}: server misbehaving`,
  );
  for (const [entry, expected] of [
    [{ addresses: ["10.0.0.1"] }, ["10.0.0.1"]],
    [{ fault: "fail" }, ["10.0.0.1"]],
    [{ addresses: ["10.0.0.2"], delayMs: 300 }, ["10.0.0.2"]],
    [undefined, "ENOTFOUND"],
    [{ fault: "fail" }, "EAI_AGAIN"],
    [{ addresses: ["10.0.0.3"] }, ["10.0.0.3"]],
    [{ fault: "drop" }, ["10.0.0.3"]],
  ] as const) {
    if (entry === undefined) dns.names.delete("a.test");
    else dns.names.set("a.test", entry);
    await expect.poll(lookUp, { timeout: 120_000 }).toEqual(expected);
  }
});

test.each([
  ["search x.test y.test", "a", ["a.x.test", "a.y.test", "a"]],
  ["search x.test", "a.b", ["a.b", "a.b.x.test"]],
  ["search x.test.\noptions edns0 ndots:5", "a.b", ["a.b.x.test", "a.b"]],
  ["search x.test", "a.", ["a"]],
  ["search x.test\r\ndomain y.test ; comment\r\n# search z.test", "a", ["a.y.test", "a"]],
  ["search .", "a", ["a"]],
  ["", "not a name", []],
])("with %j the name %j is tried as %j", async (conf, name, tried) => {
  await expect(resolverOf({ conf }).addresses(name)).rejects.toThrow(/no such host$/);
  expect(asked("A")).toEqual(tried);
});

test("SRV records follow the search list, and come over TCP when they are truncated", async () => {
  const services = [
    { target: "b.test", port: 2, priority: 5 },
    { target: "a.test", port: 1, priority: 1 },
  ];
  dns.names.set("_etcd._tcp.etcd.svc.test", { services, fault: "truncate" });
  const found = await resolverOf({ conf: "search svc.test\noptions ndots:5" }).services("_etcd._tcp.etcd");
  expect(found).toMatchObject([
    { target: "a.test.", port: 1 },
    { target: "b.test.", port: 2 },
  ]);
});

test("the target of an SRV record is absolute, and one that is no host name is left out", async () => {
  const services = ["m.prod.test", "x,y=http://z", ""].map((target) => ({ target, port: 1 }));
  dns.names.set("_etcd._tcp.prod.test", { services });
  dns.names.set("m.prod.test", { addresses: ["10.0.0.1"] });
  dns.names.set("m.prod.test.dev.test", { addresses: ["10.0.0.2"] });
  const resolver = resolverOf({ conf: "search dev.test\noptions ndots:5" });
  const found = await resolver.services("_etcd._tcp.prod.test");
  expect(await Promise.all(found.map(({ target }) => resolver.addresses(target)))).toEqual([["10.0.0.1"]]);
});

test.each(["linux", "win32", "darwin"])(
  "only Linux has its resolver and trust store in /etc (%s)",
  async (platform) => {
    const program = `
    import dns from "node:dns";
    import fs from "node:fs";
    import { syncBuiltinESMExports } from "node:module";
    const touched = new Set();
    for (const name of ["readFileSync", "readdirSync", "statSync"]) {
      const original = fs[name];
      fs[name] = (path, ...rest) => {
        if (!String(path).startsWith("/etc/")) return original(path, ...rest);
        touched.add(path);
        return name === "readdirSync" ? [] : "10.0.0.1 a.test";
      };
    }
    dns.promises.lookup = async () => [{ address: "10.0.0.2" }];
    syncBuiltinESMExports();
    Object.defineProperty(process, "platform", { value: "${platform}" });
    const { systemResolver, TrustStore, parseCertificate } = await import("@etcd-ts/grpc");
    const { rootCertificates } = await import("node:tls");
    const hasNodeRoots = new TrustStore(undefined).includes(parseCertificate(rootCertificates[0]));
    console.log(JSON.stringify([await systemResolver.addresses("a.test"), hasNodeRoots, touched.size > 0]));`;
    const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], { env: {} });
    expect(JSON.parse(stdout)).toEqual(
      platform === "linux" ? [["10.0.0.1"], false, true] : [["10.0.0.2"], true, false],
    );
  },
);

test("the hosts file comes first, in both directions", async () => {
  const resolver = resolverOf({ hosts: "# 10.9.9.9 a\nFD00:0::1 a\r\n10.0.0.1\tA.example a # b\nnonsense b" });
  expect(await resolver.addresses("a")).toEqual(["10.0.0.1", "fd00::1"]);
  expect(await resolver.addresses("localhost")).toEqual(["127.0.0.1", "::1"]);
  expect(await resolver.names("::ffff:10.0.0.1")).toEqual(["a.example", "a"]);
  expect(dns.queries).toEqual([]);
  dns.names.set("2.0.0.10.in-addr.arpa", { pointers: ["b.test"] });
  dns.names.set(`2.${"0.".repeat(29)}d.f.ip6.arpa`, { pointers: ["c.test"] });
  expect([await resolver.names("10.0.0.2"), await resolver.names("fd00::2")]).toEqual([["b.test"], ["c.test"]]);
});

test("a dead server is passed over, and so are dropped AAAA queries", async () => {
  dns.names.set("a.test", { addresses: ["10.0.0.1"], fault: "drop-aaaa" });
  expect(await resolverOf({ ports: [await freePort(), dns.port] }).addresses("a.test")).toEqual(["10.0.0.1"]);
});

test("the system's other sources get names that DNS does not know, but not those that it leaves unanswered", async () => {
  dns.names.set("dead.test", { fault: "drop" });
  expect(await resolverOf({ system: ["10.0.0.7"] }).addresses("printer.local")).toEqual(["10.0.0.7"]);
  await expect(resolverOf({ system: ["10.0.0.7"], timeoutMs: 20 }).addresses("dead.test")).rejects.toThrow(
    "i/o timeout",
  );
});
