/** A scripted cluster that is brought back in each of the ways. Its clients' revisions go through one auditor. */

import assert from "node:assert/strict";
import { kv } from "@etcd-ts/api";
import type { Member } from "@etcd-ts/server/internal";
import type { Node } from "../cluster.js";
import { restoreMember, snapshotOf } from "../restore.js";
import { RevisionAuditor } from "../revision-auditor.js";
import { bytesOf } from "../text.js";
import { RecoveryScenario } from "./recovery-scenario.js";

export const forceFlag: Readonly<Record<string, string>> = { "force-new-cluster": "true" };

export class DisasterScenario extends RecoveryScenario {
  readonly #auditor = new RevisionAuditor((reason) => assert.fail(reason));

  /** Runs the world until `work` has ended. */
  async finish<Result>(work: Promise<Result>): Promise<Result> {
    let hasEnded = false;
    void Promise.allSettled([work]).then(() => {
      hasEnded = true;
    });
    await this.until("the work ends", 30_000, () => hasEnded);
    return work;
  }

  snapshot(node: Node): Promise<Uint8Array> {
    return this.finish(snapshotOf(node.member as Member));
  }

  /** Stops the member, and gives it a new data directory as `etcdutl snapshot restore` does. It is not started. */
  async restore(node: Node, snapshot: Uint8Array, bumpRevision: number | "start" = "start"): Promise<void> {
    this.stop(node);
    this.wipe(node);
    const { env, config, end } = this.cluster.toolOn(node);
    await this.finish(restoreMember(env, config, { snapshot, bumpRevision }));
    end();
  }

  /** Starts the member once with `--force-new-cluster`, and waits until it serves. */
  async force(node: Node): Promise<void> {
    this.stop(node);
    node.flags = forceFlag;
    this.start(node);
    await this.serves(node);
    node.flags = {};
  }

  async serves(...nodes: readonly Node[]): Promise<void> {
    await this.until(`${nodes.map(({ name }) => name)} serve`, 30_000, () => nodes.every(({ serving }) => serving));
  }

  /** Call this when the cluster serves again, before any write. */
  audit(way: string, node: Node): void {
    for (const revision of this.acknowledged.values()) this.#auditor.used(revision);
    this.#auditor.goesOn(way, node.member as Member);
  }

  /** The revision of the key's last put by a linearizable read, or undefined if there is no such key. */
  async revisionOf(node: Node, key: string): Promise<number | undefined> {
    const outcome = await this.call(node, kv.range, { key: bytesOf(key) });
    assert(outcome.kind === "ok", `${node.name} serves a read`);
    return outcome.response.kvs[0]?.modRevision;
  }
}
