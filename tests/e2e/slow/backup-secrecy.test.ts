/** An encrypted backup leaves nothing in clear that tells about keys or values, in the store or on the writer's disk. */

import { spawn } from "node:child_process";
import { createHash, createHmac, hkdfSync } from "node:crypto";
import { once } from "node:events";
import { createReadStream, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { decodeFileHeader } from "@etcd-ts/api/backuppb";
import {
  ContinuousBackup,
  findFoundingBackup,
  findRestorePoint,
  Repository,
  takeBackup,
  verifyBackups,
} from "@etcd-ts/backup";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, test } from "vitest";
import { restoredStateOf, stateOf } from "../../../harness/backups/state.js";
import {
  backUp,
  key,
  put,
  read,
  root,
  store,
  subject,
  useStoreFixture,
} from "../../../harness/backups/store-fixture.js";
import { until } from "../../../harness/cluster/cluster.js";
import { unpackData } from "../../../harness/data-files/kept-data.js";
import { memberEnvironment } from "../../../harness/member.js";
import { repository } from "../../../harness/repository.js";
import { noteIn } from "../../../packages/backup/src/encoding.js";

useStoreFixture();

const options = { fullIntervalMs: 1e12, keptMs: 0, mergedFiles: 2 };
const otherRecipients = async () => [await identityToRecipient(await generateIdentity())];
const clearHeaderOf = async (name) => decodeFileHeader(await noteIn(createReadStream(join(store, name))));
const encryptedNames = () => readdirSync(store).filter((name) => name.endsWith(".age"));
const filesBelow = (directory) =>
  readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));

/** Ships three changes, of which two are merged. */
function follow(keys) {
  return Repository.use(store, keys, async (backups) => {
    const shipper = new ContinuousBackup(subject.client, backups, options);
    for (let i = 0; i < 4; i++) {
      await put("pin", `48291${i}`);
      await shipper.ship().then(() => shipper.settled());
    }
    await shipper.close();
  });
}

async function expectKeyed(names, recipients) {
  expect(names.length).toBeGreaterThan(1);
  for (const name of names) {
    const { proof, keyedProof, hash } = await clearHeaderOf(name);
    expect([proof, hash, keyedProof.digestKey.length]).toEqual([undefined, 0, 0]);
    const secret = Buffer.from(hkdfSync("sha256", recipients.join(), keyedProof.salt, "etcd-ts/keyed-proof key", 32));
    const digest = createHmac("sha256", secret).update("key\npin").digest("hex");
    expect(keyedProof.sample.map((entry) => entry.key)).toContain(Number.parseInt(digest.slice(0, 13), 16));
    expect(secret.equals(keyedProof.keyCheck)).toBe(false);
  }
  expect(filesBelow(store).filter((path) => readFileSync(path).includes(recipients[0]))).toEqual([]);
}

async function expectLatestState() {
  const restored = await read((backups) => findRestorePoint(backups, undefined).then(restoredStateOf));
  expect(restored).toEqual(await stateOf(subject.client));
}

test("two backups of one state have no digest in common", async () => {
  await put("pin", "482913");
  await subject.client.auth.roleAdd("role");
  await subject.client.lease.grant(1000);
  const digests = async () => {
    await backUp();
    const { records, state, sample, snapshot } = (await clearHeaderOf(encryptedNames().sort().at(-1))).keyedProof;
    const spans = [...records.spans, ...state.spans].map(({ digest }) => digest).filter((digest) => digest !== 0);
    return [...spans, sample[0].key, sample[0].record, snapshot.keys, snapshot.auth];
  };
  const [first, second] = [await digests(), await digests()];
  expect([first.length, first.filter((digest) => second.includes(digest))]).toEqual([7, []]);
});

test.each([
  ["a shipper", ({ recipients }) => follow({ recipients })],
  ["a single backup", ({ recipients }) => backUp({}, recipients)],
  [
    "a writer with the private key",
    (keys) => Repository.use(store, keys, (to) => takeBackup(subject.client, to, options)),
  ],
])("%s continues a history of 1.0.0 without its digests", async (_, write) => {
  await subject.wipe();
  const kept = (name) => join(repository, `tests/e2e/kept-backups/${name}.json.br`);
  const { identity } = unpackData(kept("format-2-1.0.0"), store);
  unpackData(kept("format-2-1.0.0-member"), subject.dataDirectory);
  writeFileSync(key.identityFile, identity);
  const keys = { ...key, recipients: [await identityToRecipient(identity)] };
  const earlier = encryptedNames();
  await subject.restartWithoutJournal();
  for (const value of ["1", "2"]) await put("pin", value).then(() => write(keys));
  await expectKeyed(
    encryptedNames().filter((name) => !earlier.includes(name)),
    keys.recipients,
  );
  expect(await read(verifyBackups)).toMatchObject([{ problems: [] }]);
  await expectLatestState();
});

test("the digests of a plain history are not carried on when encryption is turned on", async () => {
  await follow({});
  await follow({ recipients: key.recipients });
  await expectKeyed(encryptedNames(), key.recipients);
  expect(await read(verifyBackups)).toMatchObject([{ problems: [] }]);
});

test("a plain file that is uploaded to an encrypted store has no digests in clear", async () => {
  await takeBackup(subject.client, join(root, "plain"), options);
  await put("pin");
  const { file } = await takeBackup(subject.client, join(root, "plain"), options);
  await Repository.use(store, key, (backups) => backups.upload(file));
  expect(await clearHeaderOf(encryptedNames()[0])).toMatchObject({
    proof: undefined,
    keyedProof: { sample: [], records: { spans: [] }, state: undefined, snapshot: undefined },
  });
});

test("after a crash and a change of the recipients, a successor is what a restore takes", async () => {
  await put("pin");
  const { history } = await backUp({}, await otherRecipients());
  await subject.restartWithoutJournal();
  await put("pin", "2");
  expect(await backUp()).toMatchObject({ isNewHistory: true, isDefaultHistory: true });
  expect((await read((backups) => backups.histories())).at(-1).predecessor).toBe(history);
  await expectLatestState();
});

test("other recipients do not make a cluster with other revisions a successor", async () => {
  for (const name of ["a", "b"]) await put(name);
  await backUp({}, await otherRecipients());
  await subject.wipe().then(() => subject.start());
  for (let i = 0; i < 10; i++) await put("a").then(() => subject.client.auth.status());
  await subject.restartWithoutJournal();
  await expect(backUp()).rejects.toThrow("the keys at revision 3 differ");
});

test("the id of a restored cluster, which names its files, does not depend on the data", async () => {
  await put("pin");
  const { history, file } = await backUp();
  const { fingerprint } = await read((backups) => findFoundingBackup(backups, {}));
  expect(fingerprint).toBe(
    createHash("sha256").update(`${history} ${file.origin.index} 2 0`).digest("hex").slice(0, 32),
  );
});

test("snapshots and downloads are never on the disk in clear, unless the caller asks for a copy", async () => {
  await put("pin", "very secret");
  await backUp();
  await Repository.use(store, key, async (backups) => {
    const seen = new Map();
    const upload = backups.store.put.bind(backups.store);
    backups.store.put = async (...args) => {
      for (const path of filesBelow(await backups.scratch()))
        seen.set(path, readFileSync(path).includes("very secret"));
      return upload(...args);
    };
    const { file } = await takeBackup(subject.client, backups, { ...options, isFull: true });
    expect([...seen.values()]).toEqual([false, false, false, false]);
    expect(readFileSync(await file.content.localPath()).includes("very secret")).toBe(true);
  });
});

test.each([
  ["SIGHUP", false],
  ["SIGKILL", true],
])("etcdctl leaves nothing in clear after %s", async (signal, leavesFiles) => {
  const TMPDIR = join(root, "tmp");
  for (const directory of [TMPDIR, store]) mkdirSync(directory);
  const words = ["backup", store, "--follow", `--recipient=${key.recipients}`, `--endpoints=${subject.endpoint}`];
  const child = spawn("node", [join(repository, "bin/etcdctl"), ...words], { env: { ...memberEnvironment, TMPDIR } });
  const exit = once(child, "exit");
  try {
    await until("a changes file", 30_000, async () => {
      await put("pin", "very secret");
      return encryptedNames().find((name) => name.includes("changes"));
    });
  } finally {
    child.kill(signal);
  }
  expect(await exit).toEqual([null, signal]);
  const left = filesBelow(TMPDIR);
  expect([left.length > 0, left.filter((path) => readFileSync(path).includes("very secret"))]).toEqual([
    leavesFiles,
    [],
  ]);
});
