/** Snapshots, and the data directories that `etcdutl snapshot restore` makes of them. */

import { messageBytes } from "@etcd-ts/api";
import { encodeRole, sizeRole } from "@etcd-ts/api/authpb";
import {
  DatabaseImage,
  type Env,
  layOutImage,
  type Member,
  type MemberConfig,
  restoreSnapshot,
  writeImage,
} from "@etcd-ts/server/internal";
import { bytesOf } from "./text.js";

/** Reads the database directly, because no password can be checked without a quorum. */
export async function snapshotOf({ backend, clock, appliedIndex }: Member): Promise<Uint8Array> {
  const image = await DatabaseImage.open(clock, await backend.pinDurable(appliedIndex), new AbortController().signal);
  const pieces: Uint8Array[] = [];
  for await (const piece of image.pieces()) pieces.push(piece);
  image.close();
  return Buffer.concat(pieces);
}

/** Begins again after an attempt that a crash has cut short. */
export async function restoreMember(
  env: Env,
  config: MemberConfig,
  { snapshot, bumpRevision }: { readonly snapshot: Uint8Array; readonly bumpRevision: number | "start" },
): Promise<void> {
  const path = "/backups/snapshot.db";
  await env.disk.remove(config.dataDir);
  await env.disk.makeDirectory("/backups");
  const file = await env.disk.open(path, "write");
  await file.writeAndSync(0, [snapshot]);
  await file.close();
  await restoreSnapshot(env, {
    file: path,
    name: config.name,
    initialCluster: config.initialCluster,
    initialClusterToken: config.initialClusterToken,
    advertisedPeerUrls: config.initialAdvertisePeerUrls.map((url) => url.text),
    dataDir: config.dataDir,
    walDir: undefined,
    skipHashCheck: true,
    bumpRevision,
  });
}

/** Leaves the directory as Go etcd's tools and earlier releases restore it. */
export async function forgetRestore({ disk }: Env, { dataDir }: MemberConfig): Promise<void> {
  await disk.remove(`${dataDir}/member/pending-restore`);
  await disk.syncDirectory(`${dataDir}/member`);
}

/** The snapshot holds this role and nothing else: it takes no revision, and the members' roles are compared at the end. */
const name = bytesOf("restored");

function* rows(_bucket: string, visit: (key: Uint8Array, value: Uint8Array) => void): Generator<undefined, void> {
  visit(name, messageBytes({ size: sizeRole, encode: encodeRole }, { name }));
  yield;
}

/** Gives a first member restored data without a jump, so that its log does not hold all data. */
export async function restoreRole(env: Env, config: MemberConfig): Promise<void> {
  const layingOut = layOutImage(["authRoles"], rows);
  let step = layingOut.next();
  while (step.done !== true) step = layingOut.next();
  await restoreMember(env, config, { snapshot: Buffer.concat([...writeImage(step.value, rows)]), bumpRevision: 0 });
  await forgetRestore(env, config);
}
