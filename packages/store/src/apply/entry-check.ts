/**
 * Checks that the state machine can decode an entry before it enters the log. Every member must apply a committed
 * entry, and does so again at each start, so an undecodable one would stop them all.
 *
 * The check uses the same decoders as apply, so it refuses nothing that could have been applied. Nearly all entries
 * take a faster path and are not decoded: see plain-request.ts.
 */

import {
  DecodeError,
  InternalField,
  InternalRequestSpan,
  isV2MetadataRequest,
  scanInternalRequest,
} from "@etcd-ts/api";
import * as pb from "@etcd-ts/api/etcdserverpb";
import {
  decodeClusterMemberAttrSetRequest,
  decodeClusterVersionSetRequest,
  decodeDowngradeInfoSetRequest,
} from "@etcd-ts/api/membershippb";
import { isPlainRequest } from "./plain-request.js";

/** Throws DecodeError. */
type Decoder = (bytes: Uint8Array, start: number, end: number) => unknown;

const span = new InternalRequestSpan();

const decoders: Readonly<Record<InternalField, Decoder>> = {
  [InternalField.range]: pb.decodeRangeRequest,
  [InternalField.put]: pb.decodePutRequest,
  [InternalField.deleteRange]: pb.decodeDeleteRangeRequest,
  [InternalField.txn]: pb.decodeTxnRequest,
  [InternalField.compaction]: pb.decodeCompactionRequest,
  [InternalField.leaseGrant]: pb.decodeLeaseGrantRequest,
  [InternalField.leaseRevoke]: pb.decodeLeaseRevokeRequest,
  [InternalField.alarm]: pb.decodeAlarmRequest,
  [InternalField.leaseCheckpoint]: pb.decodeLeaseCheckpointRequest,
  [InternalField.authEnable]: pb.decodeAuthEnableRequest,
  [InternalField.authDisable]: pb.decodeAuthDisableRequest,
  [InternalField.authenticate]: pb.decodeInternalAuthenticateRequest,
  [InternalField.authStatus]: pb.decodeAuthStatusRequest,
  [InternalField.authUserAdd]: pb.decodeAuthUserAddRequest,
  [InternalField.authUserDelete]: pb.decodeAuthUserDeleteRequest,
  [InternalField.authUserGet]: pb.decodeAuthUserGetRequest,
  [InternalField.authUserChangePassword]: pb.decodeAuthUserChangePasswordRequest,
  [InternalField.authUserGrantRole]: pb.decodeAuthUserGrantRoleRequest,
  [InternalField.authUserRevokeRole]: pb.decodeAuthUserRevokeRoleRequest,
  [InternalField.authUserList]: pb.decodeAuthUserListRequest,
  [InternalField.authRoleList]: pb.decodeAuthRoleListRequest,
  [InternalField.authRoleAdd]: pb.decodeAuthRoleAddRequest,
  [InternalField.authRoleDelete]: pb.decodeAuthRoleDeleteRequest,
  [InternalField.authRoleGet]: pb.decodeAuthRoleGetRequest,
  [InternalField.authRoleGrantPermission]: pb.decodeAuthRoleGrantPermissionRequest,
  [InternalField.authRoleRevokePermission]: pb.decodeAuthRoleRevokePermissionRequest,
  [InternalField.clusterVersionSet]: decodeClusterVersionSetRequest,
  [InternalField.clusterMemberAttrSet]: decodeClusterMemberAttrSetRequest,
  [InternalField.downgradeInfoSet]: decodeDowngradeInfoSetRequest,
  [InternalField.downgradeVersionTest]: pb.decodeDowngradeVersionTestRequest,
};

/** Why the data of a normal entry cannot be applied; undefined when it can. Empty data is a new leader's no-op. */
export function faultOfRequest(data: Uint8Array): string | undefined {
  if (data.length === 0 || isPlainRequest(data)) return undefined;
  try {
    scanInternalRequest(data, 0, data.length, span);
    if (span.id === 0n) return "a request without an id";
    if (span.field === undefined) return "a request that this version does not know";
    if (span.field === InternalField.range && isV2MetadataRequest(data)) return undefined;
    decoders[span.field](data, span.start, span.end);
    return undefined;
  } catch (error) {
    if (error instanceof DecodeError) return error.message;
    throw error;
  }
}
