/** Waiting for a cluster whose parts are restarting. */

import { delay } from "../../cluster/cluster.js";
import { patienceMs } from "../node/node.js";

type Result<T> = T | undefined | false;

/** Waits until `ask` neither fails nor gives undefined or false. At the limit, it reports the last failure. */
export async function waitFor<T>(what: string, ask: () => Result<T> | Promise<Result<T>>): Promise<T> {
  let failure = "";
  for (const deadline = performance.now() + patienceMs; performance.now() < deadline; await delay(1000)) {
    try {
      const result = await ask();
      if (result !== undefined && result !== false) return result;
    } catch (error) {
      failure = `: ${error}`;
    }
  }
  throw new Error(`no ${what} within ${patienceMs} ms${failure}`);
}
