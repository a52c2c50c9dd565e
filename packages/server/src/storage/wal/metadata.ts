/**
 * The metadata record of a log: etcd's message with the ids of the member and the cluster, and a random id of the log.
 *
 * The ids of members and clusters are hashes of their configuration, so a cluster that is created or restored again has
 * the same ones. The random id tells their logs apart. It is a field that etcd does not know and therefore skips.
 */

import { concatBytes, messageBytes } from "@etcd-ts/api";
import { decodeMetadata, encodeMetadata, sizeMetadata } from "@etcd-ts/api/etcdserverpb";
import type { Random } from "../../env.js";

/** Field 1000, a fixed64. */
const logIdTag = Uint8Array.of(0xc1, 0x3e);
const logIdBytes = 8;

export function newLogMetadata(
  random: Random,
  ids: { readonly nodeId: bigint; readonly clusterId: bigint },
): Uint8Array {
  const known = messageBytes({ size: sizeMetadata, encode: encodeMetadata }, ids);
  return concatBytes([known, logIdTag, random.bytes(logIdBytes)]);
}

/** Returns, for example, "member 8e9e05c52164694d of cluster cdf818194e3a8c32". */
export function describeMetadata(metadata: Uint8Array): string {
  const { nodeId, clusterId } = decodeMetadata(metadata);
  return `member ${nodeId.toString(16)} of cluster ${clusterId.toString(16)}`;
}
