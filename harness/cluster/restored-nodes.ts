/** Secured processes that are restored from one snapshot. */

import assert from "node:assert/strict";
import { ourTool, runTool, type ToolResult } from "../programs/tools.js";
import type { JoinNode } from "./join-nodes.js";
import { SecuredNodes, secure } from "./secured-nodes.js";

export const ready = "ready to serve client requests";

export class RestoredNodes extends SecuredNodes {
  readonly #file = `${this.root}/saved.db`;

  /** Founds a cluster and kills it. The snapshot has revision 3, at which `key` is `saved`, and the cluster had revision 4. */
  async lose(count: number): Promise<readonly JoinNode[]> {
    const members = await this.found(count);
    const { kv } = this.client(members.slice(0, 1));
    for (const value of ["first", "saved"]) await kv.put("key", value);
    await this.save(members[0] as JoinNode);
    await kv.put("key", "lost");
    await Promise.all(members.map((node) => node.stop("SIGKILL")));
    return members;
  }

  async save(node: JoinNode): Promise<void> {
    const { exit, error } = await this.run([node], ["snapshot", "save", this.#file]);
    assert.equal(exit, 0, error);
  }

  /** Kills the member, and replaces its data with the snapshot. The cluster keeps its id. */
  async restore(node: JoinNode, words: readonly string[] = [], tool = ourTool("etcdutl")): Promise<ToolResult> {
    await node.mount();
    return runTool([
      ...[...tool, "snapshot", "restore", this.#file, `--name=${node.name}`, `--data-dir=${node.directory}`],
      ...[`--initial-cluster=${this.#initialCluster}`, `--initial-advertise-peer-urls=${secure(node.peer)}`, ...words],
    ]);
  }

  /** Starts stopped members, and waits until they serve. */
  async resume(members: readonly JoinNode[], program?: readonly string[]): Promise<void> {
    for (const node of members) this.launch(node, { "initial-cluster": this.#initialCluster }, program);
    for (const node of members) await node.logs(ready);
  }

  /** By a linearizable read. */
  async revisionAt(node: JoinNode): Promise<number> {
    return (await this.client([node]).kv.get("key")).header.revision;
  }

  get #initialCluster(): string {
    return this.nodes.map(({ name, peer }) => `${name}=${secure(peer)}`).join();
  }
}
