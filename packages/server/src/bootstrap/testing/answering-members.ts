/** The peer ports of the members of cluster 7, for tests of what a member asks at its start. */

import { memberViewPath } from "../../cluster-report/member-view.js";
import { startingPath } from "../starting-route.js";
import { memberEnv } from "./memory-member.js";

export const urlOf = (id) => `http://m${id}:2380`;

export function tableOf(voters, learners = []) {
  const row = (id) => ({
    id: BigInt(id),
    name: `m${id}`,
    peerUrls: [urlOf(id)],
    clientUrls: [],
    isLearner: learners.includes(id),
  });
  return [...voters, ...learners].map(row);
}

/** `ports` has what each member responds, by its id. The others are down. A member without `view` is Go etcd. */
export function envBeside(ports) {
  const post = async ({ url }) => {
    const id = Number(/m(\d+)/.exec(url)[1]);
    if (ports[id] === undefined) throw new Error("connection refused");
    const { voters = [1, 2, 3], clusterId = "7", view, starting, moved = {} } = ports[id];
    const members = voters.map((each) => ({ id: each, name: `m${each}`, peerURLs: [urlOf(moved[each] ?? each)] }));
    const running = { "/members": members, [memberViewPath]: view && { id: String(id), leader: "0", ...view } };
    const body = (starting ? { [startingPath]: starting } : running)[new URL(url).pathname];
    const headers = { "x-etcd-cluster-id": clusterId };
    return { status: body ? 200 : 404, headers, body: Buffer.from(JSON.stringify(body ?? "")) };
  };
  return { ...memberEnv(), network: { post } };
}
