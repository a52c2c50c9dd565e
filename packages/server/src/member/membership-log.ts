/**
 * Logs members that are added, changed and removed. The texts and keys are those of etcd
 * server/etcdserver/api/membership/cluster.go.
 */

import { shownUrl } from "@etcd-ts/cli";
import type { MembershipEffect } from "@etcd-ts/store";
import type { Logger } from "../env.js";

export interface LoggingMember {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly logger: Logger;
}

export function logMembership({ clusterId, memberId, logger }: LoggingMember, effect: MembershipEffect): void {
  const [message, fields] = describe(effect);
  const ids = { "cluster-id": clusterId.toString(16), "local-member-id": memberId.toString(16) };
  logger.log("info", message, { ...ids, ...fields });
}

function describe(effect: MembershipEffect): readonly [message: string, fields: Readonly<Record<string, unknown>>] {
  if (effect.kind === "memberRemoved") return ["removed member", { "removed-remote-peer-id": effect.id.toString(16) }];
  const { kind, member } = effect;
  const id = member.id.toString(16);
  switch (kind) {
    case "memberAdded": {
      const { peerUrls, isLearner } = member;
      const fields = {
        "added-peer-id": id,
        "added-peer-peer-urls": peerUrls.map(shownUrl),
        "added-peer-is-learner": isLearner,
      };
      return ["added member", fields];
    }
    case "learnerPromoted":
      return ["promote member", { "promoted-member-id": id }];
    case "memberUpdated":
      return [
        "updated member",
        { "updated-remote-peer-id": id, "updated-remote-peer-urls": member.peerUrls.map(shownUrl) },
      ];
  }
}
