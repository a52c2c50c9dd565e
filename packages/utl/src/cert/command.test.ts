import { X509Certificate } from "node:crypto";
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nodeIo, runProgram } from "@etcd-ts/cli";
import { revokedSerials } from "@etcd-ts/server/internal";
import { afterEach, beforeEach, expect, test } from "vitest";
import { openCertificateDirectory } from "../platform/certificate-directory.js";
import { certCommand } from "./command.js";

const dayMs = 86_400_000;
let root = "";
let nowMs = 0;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "etcd-cert-"));
  nowMs = Date.parse("2027-01-01T00:00:00Z");
});
afterEach(() => rmSync(root, { recursive: true }));

/** Returns what it printed, and throws that if it fails. */
async function cert(subcommand, ...args) {
  let text = "";
  const print = (piece) => {
    text += piece;
  };
  const commands = [certCommand((path) => openCertificateDirectory(path, nowMs))];
  const inheritedFlags = [{ name: "write-out", type: "string", default: "json", help: "" } as const];
  const program = {
    root: { name: "etcdutl", short: "", commands, inheritedFlags },
    execute: (run, invocation) => run(invocation),
  };
  const code = await runProgram(program, ["cert", subcommand, root, ...args], {
    ...nodeIo(),
    out: print,
    error: print,
  });
  if (code !== 0) throw new Error(text);
  return text;
}

/** Runs a command that fails where it would replace `path`, which leaves the files as a kill at that point does. */
async function interrupted(path, ...args) {
  const obstacle = join(root, `${path}.new`);
  mkdirSync(obstacle);
  await expect(cert(...args)).rejects.toThrow(`${path}.new`);
  rmSync(obstacle, { recursive: true });
}

const read = (path) => readFileSync(join(root, path), "utf8");
const parsed = (path) => new X509Certificate(read(path));
const serialOf = (path) => parsed(path).serialNumber.toLowerCase();
const revoked = (side) => [...revokedSerials(readFileSync(join(root, `members/m1/${side}.crl`)))!];
const files = (below = "") =>
  readdirSync(join(root, below), { recursive: true, withFileTypes: true }).flatMap((entry) =>
    entry.isFile() ? join(entry.parentPath, entry.name).slice(root.length + 1) : [],
  );
const contents = () => files().map((path) => [path, read(path)]);
const authoritiesIn = (path) =>
  read(path)
    .match(/-----BEGIN.*?END CERTIFICATE-----/gs)!
    .map((pem) => new X509Certificate(pem));
const trusts = (ca, path) => authoritiesIn(ca).some(({ publicKey }) => parsed(path).verify(publicKey));

test("each member has its own names, clients and members have separate CAs, and keys are private", async () => {
  await cert("init", "m1=10.0.0.1", "m2=[FD00:0::2]:12379,10.0.0.2", "m3=DB3.example.org");
  expect(parsed("members/m2/peer.crt").subjectAltName).toBe("IP Address:FD00:0:0:0:0:0:0:2, IP Address:10.0.0.2");
  expect(read("members/m3/etcd.env")).toContain("ETCD_LISTEN_PEER_URLS=https://0.0.0.0:2380\n");
  expect(read("members/m1/etcd.env")).toContain(
    "='m1=https://10.0.0.1:2380,m2=https://[fd00::2]:12380,m3=https://db3.example.org:2380'\n",
  );
  expect(trusts("members/m1/peer-ca.crt", "members/m2/peer.crt")).toBe(true);
  expect(trusts("members/m1/peer-ca.crt", "users/root/client.crt")).toBe(false);
  expect(trusts("members/m1/ca.crt", "users/root/client.crt")).toBe(true);
  const keys = files().filter((path) => read(path).includes("PRIVATE KEY"));
  expect(keys.map((path) => statSync(join(root, path)).mode & 0o777)).toEqual(Array(9).fill(0o600));
  const caKeys = files("ca/1").map(read);
  expect(keys.filter((path) => caKeys.includes(read(path))).sort()).toEqual(["ca/1/client-ca.key", "ca/1/peer-ca.key"]);
});

test.each([
  [[], "at least one member"],
  [["m1"], "NAME=ADDRESS"],
  [["../m1=10.0.0.1"], "member name"],
  [["m1=https://10.0.0.1"], "neither an IP address"],
  [["m1=10.0.0.256"], "neither an IP address"],
  [["m1=10.1"], "neither an IP address"],
  [["m1=a$(b)"], "neither an IP address"],
  [["m1=10.0.0.1,"], "neither an IP address"],
  [["m1=0.0.0.0"], "own address"],
  [["m1=10.0.0.1:65535"], "from 1 to 65534"],
  [["m1=10.0.0.1", "M1=10.0.0.2"], "already a member m1"],
  [["root=10.0.0.1"], "already a user root"],
  [["m1=10.0.0.1:3000", "m2=10.0.0.1:3001"], "would both use"],
  [["m1=10.0.0.1:2380"], "write m1=10.0.0.1:2379"],
  [["m1=[::1]:22380"], "write m1=[::1]:22379"],
  [["m1=10.0.0.1:2380,m2=10.0.0.2:2380"], "is a peer port"],
  [["m1=10.0.0.1", "--validity=0s"], "between one second"],
  [["m1=10.0.0.1", "--install-dir=tls"], "must be absolute"],
])("init %j is refused, and writes nothing", async (args, message) => {
  await expect(cert("init", ...args)).rejects.toThrow(message);
  expect(readdirSync(root)).toEqual([]);
});

test.each([
  [["init", "m1=10.0.0.1"], "is not empty"],
  [["add", "--user=shop,root"], "already a user root"],
  [["add", "--user=../shop"], "user name"],
  [["renew", "m1", "nobody"], "no member or user"],
  [["renew", "root=10.0.0.5"], "has no address"],
  [["revoke", "root", "--replaced"], "no replaced certificate"],
  [["change-ca", "issue"], 'the next step is "trust"'],
  [["change-ca", "retire"], 'the next step is "trust"'],
])("%j is refused, and changes nothing", async ([subcommand, ...args], message) => {
  await cert("init", "m1=10.0.0.1");
  const before = contents();
  await expect(cert(subcommand, ...args)).rejects.toThrow(message);
  expect(contents()).toEqual(before);
});

test("a lock, a wrong key of a CA and a damaged inventory stop a command", async () => {
  await cert("init", "m1=10.0.0.1");
  writeFileSync(join(root, "ca/lock"), "");
  await expect(cert("renew")).rejects.toThrow("another command");
  rmSync(join(root, "ca/lock"));
  cpSync(join(root, "ca/1/peer-ca.key"), join(root, "ca/1/client-ca.key"));
  await expect(cert("renew")).rejects.toThrow("is not the key of this CA");
  writeFileSync(join(root, "ca/inventory.json"), "{");
  await expect(cert("list")).rejects.toThrow("is damaged");
});

test("a renewal keeps a copy, the validity and a group's access, and ends with the CA", async () => {
  await cert("init", "m1=10.0.0.1", "--validity=30d", "--ca-validity=60d");
  const key = read("members/m1/peer.key");
  chmodSync(join(root, "members/m1/peer.key"), 0o640);
  nowMs += 20 * dayMs;
  await cert("renew", "m1=10.0.0.7");
  expect(parsed("members/m1/peer.crt")).toMatchObject({
    validTo: "Feb 20 00:00:00 2027 GMT",
    subjectAltName: "IP Address:10.0.0.7",
  });
  expect(read("members/m1/peer.key")).not.toBe(key);
  expect(files("replaced").map(read)).toContain(key);
  expect(statSync(join(root, "members/m1/peer.key")).mode & 0o777).toBe(0o640);
  expect(JSON.parse(await cert("list"))[0]).toMatchObject({ name: "root", daysLeft: 10, state: "current" });
  nowMs += 20 * dayMs;
  await cert("renew");
  expect(parsed("members/m1/peer.crt").validTo).toBe(parsed("members/m1/peer-ca.crt").validTo);
  nowMs += 30 * dayMs;
  await expect(cert("renew")).rejects.toThrow("the CAs have expired");
  for (const step of ["trust", "issue", "retire"]) await cert("change-ca", step);
  expect(trusts("members/m1/peer-ca.crt", "members/m1/peer.crt")).toBe(true);
});

test("a revocation covers the certificates that were replaced, and outlasts a change of the CAs", async () => {
  await cert("init", "m1=10.0.0.1", "m2=10.0.0.2");
  await cert("add", "--user=shop");
  const serials = [serialOf("users/shop/client.crt")];
  await cert("renew", "shop");
  serials.push(serialOf("users/shop/client.crt"), serialOf("members/m2/server.crt"));
  const peer = serialOf("members/m2/peer.crt");
  await cert("revoke", "shop");
  await cert("revoke", "m2");
  for (const step of ["trust", "issue"]) await cert("change-ca", step);
  expect(revoked("client").sort()).toEqual(serials.sort());
  expect(revoked("peer")).toEqual([peer]);
  expect(existsSync(join(root, "users/shop"))).toBe(false);
});

test("in a change of the CAs, the folders of each step trust those of the step before", async () => {
  await cert("init", "m1=10.0.0.1");
  for (const step of ["trust", "trust", "issue", "retire"]) {
    cpSync(join(root, "members/m1"), join(root, "before"), { recursive: true });
    await cert("change-ca", step);
    expect([
      trusts("before/peer-ca.crt", "members/m1/peer.crt"),
      trusts("members/m1/peer-ca.crt", "before/peer.crt"),
    ]).toEqual([true, true]);
    expect(authoritiesIn("users/root/ca.crt")).toHaveLength(step === "retire" ? 1 : 2);
  }
});

test("the old CAs are not retired while a folder needs them", async () => {
  await cert("init", "m1=10.0.0.1");
  const old = read("members/m1/peer.crt");
  for (const step of ["trust", "issue"]) await cert("change-ca", step);
  writeFileSync(join(root, "members/m1/peer.crt"), old);
  await expect(cert("change-ca", "retire")).rejects.toThrow("members/m1/peer.crt is not from the new CA");
});

test("a member that is added finds the others, and the founders do not wait for it", async () => {
  await cert("init", "m1=10.0.0.1");
  await cert("add", "m2=10.0.0.2");
  expect(read("members/m2/etcd.env")).toContain(
    "m1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380\nETCD_INITIAL_CLUSTER_STATE=existing",
  );
  expect(read("members/m1/etcd.env")).not.toContain("10.0.0.2");
});

test.each([
  [["shop"], "users/shop", false],
  [["m3"], "members/m3", false],
  [["shop", "--replaced"], "users/shop", true],
])("a repeat finishes an interrupted revoke %j", async (args, folder, isKept) => {
  await cert("init", "m1=10.0.0.1", "m2=10.0.0.2", "m3=10.0.0.3");
  await cert("add", "--user=shop");
  await cert("renew");
  await interrupted("members/m2/client.crl", "revoke", ...args);
  expect(read("members/m2/client.crl")).not.toBe(read("members/m1/client.crl"));
  expect(await cert("revoke", ...args)).toContain("were revoked before");
  expect(revoked("client")).toHaveLength(isKept ? 1 : 2);
  for (const list of ["client.crl", "peer.crl"]) expect(read(`members/m2/${list}`)).toBe(read(`members/m1/${list}`));
  expect(existsSync(join(root, folder))).toBe(isKept);
  await expect(cert("revoke", "nobody")).rejects.toThrow("no member or user");
});

test("an interrupted step of a change of the CAs stays the next one until it is repeated", async () => {
  await cert("init", "m1=10.0.0.1", "m2=10.0.0.2");
  for (const [step, file, next] of [
    ["trust", "peer-ca.crt", "issue"],
    ["issue", "peer.crt", "retire"],
    ["retire", "peer-ca.crt", "trust"],
  ]) {
    await interrupted(`members/m2/${file}`, "change-ca", step);
    expect(await cert("change-ca")).toContain(`The next step is "${step}" again`);
    await expect(cert("change-ca", next)).rejects.toThrow(`repeat the step "${step}"`);
    await cert("change-ca", step);
    expect(await cert("change-ca")).toBe(`The next step is "${next}".\n`);
    expect(read("members/m2/peer-ca.crt")).toBe(read("members/m1/peer-ca.crt"));
  }
});
