/** spacepb.Space: which prefixes take the space of this member's database. Our own; etcd has none like it. */

import { bytesFromLatin1, space } from "@etcd-ts/api";
import type { Member } from "../member/member.js";
import type { Refusal } from "../refusal.js";
import { type Handlers, unary } from "./method.js";

const depthDefault = 2;

const negative: Refusal = { code: 3, message: "etcdserver: depth and limit must not be negative" };

export function spaceServices(member: Pick<Member, "headerFields" | "mvcc" | "requests">): Handlers {
  return new Map([
    unary(space.usage, (context, { depth, limit }, respond) => {
      if (depth < 0 || limit < 0) return context.refuse(negative);
      const { mvcc, requests } = member;
      const header = member.headerFields(mvcc.currentRevision());
      const giveUp = requests.inSlices(mvcc.startPrefixUsage(depth || depthDefault), (usages) => {
        if (usages === undefined) return context.refuse("requestTooManyRequests");
        if (usages === "corrupt") return context.refuse(usages);
        const prefixes = usages.slice(0, limit || usages.length).map((usage) => {
          return { ...usage, prefix: bytesFromLatin1(usage.prefix) };
        });
        respond({ header, prefixes });
      });
      context.onCancel(giveUp);
    }),
  ]);
}
