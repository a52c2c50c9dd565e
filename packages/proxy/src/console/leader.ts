import type { ForwardOptions } from "./forward.js";

const answerMsMax = 2000;
const answerBytesMax = 1 << 20;

/** The place of the leader among the endpoints; undefined when none of them leads or says so. Never rejects. */
export async function findLeader({
  endpoints,
  send,
}: Pick<ForwardOptions, "endpoints" | "send">): Promise<number | undefined> {
  const areLeaders = await Promise.all(endpoints.map((endpoint) => isLeader(endpoint, send)));
  const found = areLeaders.indexOf(true);
  return found < 0 ? undefined : found;
}

/** `/debug/vars` tells it without a sign-in. Source: etcd server/etcdserver/raft.go, expvar `raft.status`. */
function isLeader(endpoint: URL, send: ForwardOptions["send"]): Promise<boolean> {
  return new Promise((resolve) => {
    const signal = AbortSignal.timeout(answerMsMax);
    const request = send(new URL("/debug/vars", endpoint), { signal }, (response) => {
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
