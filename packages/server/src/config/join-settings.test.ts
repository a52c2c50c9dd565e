import { expect, test } from "vitest";
import { loadConfig } from "./load-config.js";

const host = { defaultHost: undefined, hostName: "etcd-4.example" };
const load = (line) => loadConfig({ argv: line.split(" "), environment: {}, host, version: "" });
const base = "--join=etcd.svc --cluster-size=3 --join-token-file=t";
const certificates = "--join=etcd.svc --cluster-size=3 --peer-cert-file=c --peer-key-file=k --peer-trusted-ca-file=ca";

test("a domain gives the name and the URLs", () => {
  expect(load(`${base} --listen-client-urls=http://0.0.0.0:1234`).config).toMatchObject({
    name: "etcd-4",
    initialCluster: "",
    listenPeerUrls: [{ text: "http://0.0.0.0:2380" }],
    initialAdvertisePeerUrls: [{ text: "http://etcd-4.etcd.svc:2380" }],
    advertiseClientUrls: [{ text: "http://etcd-4.etcd.svc:1234" }],
    join: { target: { kind: "domain", prefix: "etcd", domain: "etcd.svc", scheme: "http", port: "2380" } },
  });
});

test("peer certificates take the place of the token", () => {
  expect(load(`${certificates} --peer-client-cert-auth`).config.join.target.scheme).toBe("https");
});

test.each([
  ["--cluster-size=3", "--cluster-size needs --join"],
  ["--join=etcd.svc --join-token-file=t", "either --cluster-size or --cluster-size-file"],
  [`${base} --cluster-size-file=s`, "either --cluster-size or --cluster-size-file"],
  [`${base} --cluster-size=0`, "either --cluster-size"],
  [`${base} --cluster-size=10`, "from 1 to 9"],
  [`${base} --initial-cluster-state=existing`, "cannot be combined with --initial-cluster-state"],
  [`${base} --memory`, "cannot be combined with --memory"],
  [`${base} --replica`, "cannot be combined with --replica"],
  [`${base} --max-learners=0`, "at least 1"],
  [`${base} --name=alpha`, "ends in an ordinal"],
  [`${base} --initial-advertise-peer-urls=http://10.0.0.1:2380`, "needs the host etcd-4.etcd.svc"],
  [`${base} --join=a:2380`, "a domain or the peer URLs"],
  [`${base} --join=http://a:1,http://a:1`, "twice"],
  [`${base} --join-dead-time=1s`, "at least --join-stable-time"],
  [certificates, "needs --join-token-file"],
  [
    `${certificates} --peer-client-cert-auth --listen-peer-urls=https://[::]:1,http://[::]:2`,
    "needs --join-token-file",
  ],
])("%s is refused", (line, message) => {
  expect(load(line).error).toContain(message);
});
