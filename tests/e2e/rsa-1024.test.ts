/** Go takes RSA keys of 1,024 bits. OpenSSL refuses them at the security level that Node has since version 24. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { rsaLayout } from "../../harness/certificates/certificate-layouts.js";
import { Member } from "../../harness/member.js";
import { freePort } from "../../harness/ports.js";
import { etcdctl } from "../../harness/programs/etcdctl.js";
import { repository } from "../../harness/repository.js";

let directory: string;
const members: Member[] = [];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "etcd-ts-rsa-"));
});

afterEach(async () => {
  await Promise.all(members.splice(0).map((member) => member.close()));
  rmSync(directory, { recursive: true });
});

function writeFiles(bits: { authority: number; leaf: number }): void {
  const layout = rsaLayout(bits);
  for (const name of ["ca", "cert", "key"]) writeFileSync(join(directory, name), layout[name]);
}

/** Starts members that verify clients and peers; returns their ports for that. The harness uses a plain port. */
async function start(count: number, more: string[]): Promise<number[]> {
  const nodes = [];
  for (let i = 0; i < count; i++) {
    nodes.push({ name: `m${i}`, clientPort: await freePort(), port: await freePort(), peerPort: await freePort() });
  }
  const cluster = nodes.map(({ name, peerPort }) => `${name}=https://127.0.0.1:${peerPort}`);
  const files = [`cert-file=${directory}/cert`, `key-file=${directory}/key`, `trusted-ca-file=${directory}/ca`];
  const starting = nodes.map(async ({ name, clientPort, port, peerPort }) => {
    const flags = [
      ...files.flatMap((flag) => [`--${flag}`, `--peer-${flag}`]),
      `--listen-client-urls=http://127.0.0.1:${clientPort},https://127.0.0.1:${port}`,
      ...["listen", "initial-advertise"].map((flag) => `--${flag}-peer-urls=https://127.0.0.1:${peerPort}`),
      ...[`--initial-cluster=${cluster}`, ...more],
    ];
    const command = [process.execPath, join(repository, "bin/etcd")];
    members.push(await Member.start({ name, command, clientPort, peerPort, flags }));
    return port;
  });
  return Promise.all(starting);
}

function put(port: number) {
  const files = [`--cert=${directory}/cert`, `--key=${directory}/key`, `--cacert=${directory}/ca`];
  return etcdctl(`https://127.0.0.1:${port}`, [...files, "put", "k", "v"]);
}

const ok = { exit: 0, out: "OK\n", error: "" };

test("they work between members and with clients", async () => {
  writeFiles({ authority: 1024, leaf: 1024 });
  const [port] = await start(2, []);
  expect(await put(port)).toEqual(ok);
});

test.each(["TLS_AES_128_GCM_SHA256", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"])(
  "they are taken when the files change, with --cipher-suites=%s",
  async (suite) => {
    writeFiles({ authority: 1024, leaf: 2048 });
    const [port] = await start(1, [`--cipher-suites=${suite}`]);
    expect(await put(port)).toEqual(ok);
    writeFiles({ authority: 1024, leaf: 1024 });
    expect(await put(port)).toEqual(ok);
  },
);

test.each([
  { authority: 1024, leaf: 512, named: "cert has 512 bits" },
  { authority: 768, leaf: 2048, named: "ca has 768 bits" },
])("a smaller key fails the start, and is named: $named", async ({ named, ...bits }) => {
  writeFiles(bits);
  await expect(start(1, [])).rejects.toThrow(`key too small: the RSA key in ${directory}/${named}`);
});
