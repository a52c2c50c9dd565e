/** The thread of one log output. All of its file calls are synchronous, so it uses none of Node's pool. */

import { setImmediate, setTimeout } from "node:timers";
import { workerData } from "node:worker_threads";
import { openTarget, type ThreadData, type ThreadReport, type ThreadRequest } from "./target.js";

const retryMs = 5;

const { target, port } = workerData as ThreadData;
const report = (message: ThreadReport): void => port.postMessage(message);

report({ kind: "opening" });
const { output, refusal } = openTarget(target);
report({ kind: "open", refusal });

let pendingCount = 0;
let isClosed = false;
let isPollDue = false;

function poll(): void {
  if (isClosed) return;
  output.poll();
  isPollDue = pendingCount > 0;
  if (isPollDue) setTimeout(poll, retryMs);
}

port.on("message", (request: ThreadRequest) => {
  if (request === "close") {
    isClosed = true;
    output.close();
    report({ kind: "closed" });
    return port.close();
  }
  pendingCount++;
  output.send({
    bytes: request.bytes,
    done: (outcome) => {
      pendingCount--;
      report({ kind: "done", id: request.id, ...outcome });
    },
  });
  // The messages that have arrived meanwhile are written together.
  if (!isPollDue) setImmediate(poll);
  isPollDue = true;
});
