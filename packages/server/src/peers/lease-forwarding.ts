/**
 * Asks the leader's peer port to renew or look at a lease.
 *
 * Source: etcd server/lease/leasehttp/http.go, server/etcdserver/v3_server.go LeaseRenew, LeaseTimeToLive.
 */

import { latin1FromBytes, lease, messageBytes } from "@etcd-ts/api";
import { decodeLeaseKeepAliveResponse } from "@etcd-ts/api/etcdserverpb";
import {
  decodeLeaseInternalResponse,
  encodeLeaseInternalRequest,
  sizeLeaseInternalRequest,
} from "@etcd-ts/api/leasepb";
import type { LeaseForwarding, RenewOutcome, TimeToLiveOutcome } from "../member/leases.js";
import type { Refusal } from "../refusal.js";
import { askLeader, type LeaderLookup } from "./leader-requests.js";

const protobuf = { "content-type": "application/protobuf" };

export function forwardLeases(lookup: LeaderLookup): LeaseForwarding {
  return {
    renew(id, done) {
      const body = messageBytes(lease.leaseKeepAlive.request, { id });
      askLeader<RenewOutcome>(lookup, { path: "/leases", headers: protobuf, body }, (response) => {
        if (response.status === 404) return { refusal: "leaseNotFound" };
        if (response.status !== 200) return undefined;
        const decoded = decodeLeaseKeepAliveResponse(response.body);
        return decoded.id === id ? { ttl: decoded.ttl } : undefined;
      }).then(done, (refusal: Refusal) => done({ refusal }));
    },

    timeToLive(id, keys, done) {
      const request = { leaseTimeToLiveRequest: { id, keys } };
      const body = messageBytes({ size: sizeLeaseInternalRequest, encode: encodeLeaseInternalRequest }, request);
      askLeader<TimeToLiveOutcome>(lookup, { path: "/leases/internal", headers: protobuf, body }, (response) => {
        if (response.status === 404) return { refusal: "leaseNotFound" };
        if (response.status !== 200) return undefined;
        const decoded = decodeLeaseInternalResponse(response.body).leaseTimeToLiveResponse;
        if (decoded === undefined || decoded.id !== id) return undefined;
        return {
          ttl: decoded.ttl,
          grantedTtl: decoded.grantedTtl,
          keys: decoded.keys.map((key) => latin1FromBytes(key)),
        };
      }).then(done, (refusal: Refusal) => done({ refusal }));
    },
  };
}
