/** Gives a first member the data directory that Go etcd's restore makes, without a jump, so that its log does not hold all data. */

import { messageBytes } from "@etcd-ts/api";
import { encodeRole, sizeRole } from "@etcd-ts/api/authpb";
import { type Env, layOutImage, type MemberConfig, restoreSnapshot, writeImage } from "@etcd-ts/server/internal";
import { bytesOf } from "./text.js";

/** The snapshot holds this role and nothing else: it takes no revision, and the members' roles are compared at the end. */
const name = bytesOf("restored");

function* rows(_bucket: string, visit: (key: Uint8Array, value: Uint8Array) => void): Generator<undefined, void> {
  visit(name, messageBytes({ size: sizeRole, encode: encodeRole }, { name }));
  yield;
}

/** Begins again after an attempt that a crash has cut short. */
export async function restoreMember(env: Env, config: MemberConfig): Promise<void> {
  const layingOut = layOutImage(["authRoles"], rows);
  let step = layingOut.next();
  while (step.done !== true) step = layingOut.next();
  const path = "/backups/snapshot.db";
  await env.disk.remove(config.dataDir);
  await env.disk.makeDirectory("/backups");
  const file = await env.disk.open(path, "write");
  await file.writeAndSync(0, [...writeImage(step.value, rows)]);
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
    bumpRevision: 0,
  });
  await env.disk.remove(`${config.dataDir}/member/pending-restore`);
  await env.disk.syncDirectory(`${config.dataDir}/member`);
}
