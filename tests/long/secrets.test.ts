/**
 * Passwords, their hashes and tokens are in nothing that a member, etcdctl or etcdutl prints or serves, whatever is asked
 * of them and however wrongly. All is collected from real processes, and searched once at the end.
 */

import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { encodeBase64, encodeUtf8 } from "@etcd-ts/api";
import { type Io, nodeIo, run } from "@etcd-ts/ctl";
import { afterEach, expect, test } from "vitest";
import { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";

/** All passwords begin with it, so that a part of one is found too. */
const planted = "Xyzzy-";
const passwords = { root: `${planted}root`, user: `${planted}user`, next: `${planted}next`, wrong: `${planted}wrong` };
const forged = "PlantedTokenAbcd.7";
const signingKey = `${planted}key-that-signs-the-tokens-of-this-cluster`;

const secrets: Readonly<Record<string, RegExp>> = {
  "a password": /Xyzzy-/,
  "a password in base64": new RegExp(encodeBase64(encodeUtf8(planted))),
  "a hash": /\$2[abxy]?\$\d\d\$/,
  "a hash in base64": /JDJ[abhieHX5][A-Za-z0-9+/]{20}/,
  "a simple token": /\b[A-Za-z]{16}\.\d+\b/,
  "a JSON web token": /eyJ[\w-]{8,}\.eyJ/,
};

let directory: string;
let member: Member;
/** What was printed or served, by what it was asked. */
const seen = new Map<string, string>();

afterEach(async () => {
  seen.clear();
  await member?.close();
  rmSync(directory, { recursive: true });
});

/** Secrets come by variables and standard input, as who keeps them would do it. */
async function ctl(words: string, { input = "", ...variables }: Readonly<Record<string, string>> = {}): Promise<void> {
  let output = "";
  const keepOutput = (text: string | Uint8Array): void => {
    output += Buffer.from(text).toString();
  };
  const io: Io = {
    ...nodeIo(),
    environment: { ETCDCTL_ENDPOINTS: member.endpoint, ...variables },
    out: keepOutput,
    error: keepOutput,
    readInput: async () => Buffer.from(input),
    lines: async function* () {
      yield* input.split("\n");
    },
  };
  await run(words.split(" "), io);
  keep(`etcdctl ${words}`, output);
}

function utl(...words: readonly string[]): void {
  const { stdout, stderr, status } = spawnSync(process.execPath, [join(repository, "bin/etcdutl"), ...words]);
  expect(status).toBe(0);
  keep(`etcdutl ${words.join(" ")}`, `${stdout}${stderr}`);
}

function keep(what: string, text: string): void {
  seen.set(`${seen.size} ${what}`, text);
}

/** The answer is kept, unless it is to be a token. */
async function post(path: string, body: string, token?: string): Promise<string> {
  const headers = token === undefined ? {} : { authorization: token };
  const response = await fetch(`http://${member.endpoint}${path}`, { method: "POST", body, headers });
  const text = await response.text();
  if (path !== "/v3/auth/authenticate" || !response.ok) keep(`${path} ${body}`, text);
  return text;
}

/** Users who log in, fail to, and are changed. */
async function useAuthentication(): Promise<void> {
  const root = { ETCDCTL_USER: `root:${passwords.root}` };
  const user = { ETCDCTL_USER: "user", ETCDCTL_PASSWORD: passwords.user };
  await ctl("user add root --interactive=false", { input: `${passwords.root}\n` });
  await ctl("user add user --interactive=false --debug", { input: `${passwords.user}\n` });
  await ctl("user grant-role root root");
  await ctl("auth enable");
  await ctl("put key value --debug", root);
  await ctl("get key -w json", user);
  await ctl("get key --debug", { ...user, ETCDCTL_PASSWORD: passwords.wrong });
  await ctl("get key", { ETCDCTL_AUTH_JWT_TOKEN: forged });
  await ctl("get key", { ...user, ETCDCTL_ROOT_PASSWORD: passwords.root });
  await ctl("user get user --detail -w json", root);
  await ctl("user passwd user --interactive=false", { ...root, input: `${passwords.next}\n` });
  await ctl("user add user --interactive=false", { ...root, input: `${passwords.next}\n` });
}

/** The gateway is asked rightly and wrongly. */
async function useGateway(): Promise<void> {
  const login = (name: string, password: unknown): Promise<string> =>
    post("/v3/auth/authenticate", JSON.stringify({ name, password }));
  const { token } = JSON.parse(await login("root", passwords.root)) as { readonly token: string };
  expect(Object.values(secrets).some((secret) => secret.test(token))).toBe(true);
  await login("root", passwords.wrong);
  await login("nobody", passwords.wrong);
  await login("root", [passwords.root]);
  await login("root", { [passwords.root]: 1 });
  await post("/v3/auth/authenticate", `{"name": "root", "password": "${passwords.root}`);
  await post("/v3/auth/authenticate", `{"name": "root", "password": ${passwords.root}}`);
  await post("/v3/auth/user/add", JSON.stringify({ name: "more", password: passwords.user }), token);
  await post("/v3/auth/user/add", JSON.stringify({ name: "more", password: passwords.user.repeat(10) }), token);
  await post("/v3/auth/user/changepw", JSON.stringify({ name: "none", password: passwords.user }), token);
  await post("/v3/kv/range", JSON.stringify({ key: btoa("key") }), token);
  await post("/v3/kv/range", JSON.stringify({ key: btoa("key") }), `Bearer ${forged}`);
  await post("/v3/kv/range", JSON.stringify({ key: btoa("key") }), `${token}x`);
}

async function collectWhatIsServed(): Promise<void> {
  for (const path of ["/metrics", "/debug/vars", "/version", "/health", "/livez?verbose", "/readyz?verbose", "/none"]) {
    const answer = await member.get(path);
    expect(answer?.body).toBeTruthy();
    keep(path, answer?.body ?? "");
  }
  for (const file of ["cmdline", "comm"]) keep(`process ${file}`, readFileSync(`/proc/${member.pid}/${file}`, "utf8"));
}

async function collectWhatIsStored(): Promise<void> {
  const root = { ETCDCTL_USER: `root:${passwords.root}` };
  const [file, restored] = [join(member.directory, "saved.db"), join(member.directory, "restored")];
  await ctl(`snapshot save ${file}`, root);
  // The search is not in vain: the hashes are there.
  expect(readFileSync(file, "latin1")).toMatch(secrets["a hash"] as RegExp);
  utl("snapshot", "status", file, "-w", "json");
  utl("hashkv", file);
  utl("snapshot", "restore", file, "--data-dir", restored);
}

test.each(["simple", "jwt"])("nothing tells a password, a hash or a token (%s)", async (kind) => {
  directory = mkdtempSync(join(tmpdir(), "etcd-secrets-"));
  const keyFile = join(directory, "signing.key");
  writeFileSync(keyFile, signingKey, { mode: 0o600 });
  const tokens = kind === "jwt" ? `jwt,sign-method=HS256,priv-key=${keyFile}` : "simple";
  member = await Member.start({
    name: "secrets",
    command: [process.execPath, join(repository, "bin/etcd")],
    flags: ["--log-level", "debug", "--metrics", "extensive", "--bcrypt-cost", "4", "--auth-token", tokens],
    environment: { ETCD_DISCOVERY_PASSWORD: passwords.root, ETCD_ROOT_PASSWORD: passwords.root },
  });
  await useAuthentication();
  await useGateway();
  await collectWhatIsServed();
  await collectWhatIsStored();
  await member.stop();
  await member.boot();
  await collectWhatIsServed();
  await member.stop();
  keep("log", readFileSync(member.logFile, "utf8"));

  const told = [...seen].flatMap(([what, text]) =>
    Object.entries(secrets).flatMap(([name, secret]) => {
      const at = text.search(secret);
      return at < 0 ? [] : [`${name} in ${what}: ${text.slice(Math.max(0, at - 100), at + 60)}`];
    }),
  );
  expect(told).toEqual([]);
});
