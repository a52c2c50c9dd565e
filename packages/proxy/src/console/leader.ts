import { request as plainRequest } from "node:http";
import { request as tlsRequest } from "node:https";
import type { ForwardOptions } from "./forward.js";

const answerMsMax = 2000;
const answerBytesMax = 1 << 20;

/** The place of the leader among the endpoints; undefined when none of them leads or says so. Never rejects. */
export async function findLeader({
  endpoints,
  tls,
}: Pick<ForwardOptions, "endpoints" | "tls">): Promise<number | undefined> {
  const areLeaders = await Promise.all(endpoints.map((endpoint) => isLeader(endpoint, tls)));
  const found = areLeaders.indexOf(true);
  return found < 0 ? undefined : found;
}

/** `/debug/vars` tells it without a sign-in. Source: etcd server/etcdserver/raft.go, expvar `raft.status`. */
function isLeader(endpoint: URL, tls: ForwardOptions["tls"]): Promise<boolean> {
  return new Promise((resolve) => {
    const send = endpoint.protocol === "https:" ? tlsRequest : plainRequest;
    const signal = AbortSignal.timeout(answerMsMax);
    const request = send(new URL("/debug/vars", endpoint), { ...tls, signal }, (response) => {
      let text = "";
      response.setEncoding("utf8");
      response.on("data", (part: string) => {
        text += part;
        if (text.length > answerBytesMax) response.destroy();
      });
      response.on("close", () => resolve(/"raftState"\s*:\s*"StateLeader"/.test(text)));
      response.on("error", () => resolve(false));
    });
    request.on("error", () => resolve(false));
    request.end();
  });
}
