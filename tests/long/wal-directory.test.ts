/** A `--wal-dir` that cannot be renamed or removed. Needs root. */

import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { EtcdClient } from "@etcd-ts/client";
import { expect, onTestFinished, test } from "vitest";
import { Member } from "../../harness/member.js";
import { freePort } from "../../harness/ports.js";
import { ourTool, runTool } from "../../harness/programs/tools.js";
import { repository } from "../../harness/repository.js";

/** Each runs a command so that `parent/wal` leads to `device`. */
const inNamespace = (script) => (root) => ["unshare", "--mount", "sh", "-c", `${script} && exec "$@"`, root];
const mount = 'mount --bind "$0/device" "$0/parent/wal"';
const readOnly = 'mount --bind "$0/parent" "$0/parent" && mount -o remount,ro,bind "$0/parent"';
const withoutPrivileges = () => ["setpriv", "--bounding-set=-dac_override,-dac_read_search"];

test.each([
  { name: "a mount point", isLink: false, prefixOf: inNamespace(mount) },
  { name: "a mount point in a read-only file system", isLink: false, prefixOf: inNamespace(`${readOnly} && ${mount}`) },
  { name: "a link in a directory that cannot be read or written", isLink: true, prefixOf: withoutPrivileges },
])("a member starts, restarts and is restored with its WAL on $name", async ({ isLink, prefixOf }) => {
  const root = mkdtempSync(`${tmpdir()}/etcd-wal-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const path of ["device/lost+found", "parent"]) mkdirSync(`${root}/${path}`, { recursive: true });
  if (isLink) symlinkSync(`${root}/device`, `${root}/parent/wal`);
  else mkdirSync(`${root}/parent/wal`);
  chmodSync(`${root}/parent`, 0o111);
  const [prefix, walDir, peerPort] = [prefixOf(root), `--wal-dir=${root}/parent/wal`, await freePort()];
  const command = [...prefix, process.execPath, `${repository}/bin/etcd`];
  const versionAfterPut = async (dataDirectory) => {
    const member = await Member.start({ name: "a", command, dataDirectory, peerPort, flags: [walDir] });
    const client = new EtcdClient({ endpoints: [member.endpoint] });
    try {
      await client.kv.put("key", "v");
      return (await client.kv.get("key")).kvs[0].version;
    } finally {
      await client.close();
      await member.close();
    }
  };
  const snapshot = (...args) => runTool([...prefix, ...ourTool("etcdutl"), "snapshot", ...args, walDir]);
  expect([await versionAfterPut(`${root}/data`), await versionAfterPut(`${root}/data`)]).toEqual([1, 2]);

  expect(snapshot("save", `${root}/saved.db`, `--data-dir=${root}/data`)).toMatchObject({ status: 0 });
  const url = `http://127.0.0.1:${peerPort}`;
  const cluster = ["--name=a", `--initial-cluster=a=${url}`, `--initial-advertise-peer-urls=${url}`];
  const restore = () => snapshot("restore", `${root}/saved.db`, `--data-dir=${root}/restored`, ...cluster);
  expect(restore()).toEqual({
    status: 1,
    output: expect.stringMatching(/wal-dir ".*" exists and has a write-ahead log.*move the files/),
  });
  for (const name of readdirSync(`${root}/device`)) if (name.endsWith(".wal")) rmSync(`${root}/device/${name}`);
  writeFileSync(`${root}/device/README`, "another program's");
  expect(restore()).toMatchObject({ status: 0 });
  expect(readFileSync(`${root}/device/README`, "utf8")).toBe("another program's");
  expect(await versionAfterPut(`${root}/restored`)).toBe(3);
});
