/**
 * Asks the leader's peer port to renew or look at a lease.
 *
 * Source: etcd server/lease/leasehttp/http.go, server/etcdserver/v3_server.go LeaseTimeToLive.
 */

import { latin1FromBytes, messageBytes } from "@etcd-ts/api";
import {
  decodeLeaseInternalResponse,
  encodeLeaseInternalRequest,
  sizeLeaseInternalRequest,
} from "@etcd-ts/api/leasepb";
import type { LeaseForwarding, TimeToLiveOutcome } from "../member/leases.js";
import type { Refusal } from "../refusal.js";
import { askLeader } from "./leader-requests.js";
import { type LeaseLookup, protobuf, RenewalForwarder } from "./renewal-forwarder.js";

export function forwardLeases(lookup: LeaseLookup): LeaseForwarding {
  const renewals = new RenewalForwarder(lookup);
  return {
    renew: (id, done, options) => renewals.renew(id, done, options),
    unanswered: renewals.unanswered,

    timeToLive(id, keys, done) {
      const codec = { size: sizeLeaseInternalRequest, encode: encodeLeaseInternalRequest };
      const body = (): Uint8Array => messageBytes(codec, { leaseTimeToLiveRequest: { id, keys } });
      const request = { path: "/leases/internal", headers: protobuf, body, repeatAfterMs: lookup.repeatAfterMs };
      askLeader<TimeToLiveOutcome>(lookup, request, (response) => {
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
