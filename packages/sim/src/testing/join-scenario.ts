/** A scripted cluster with `--join`, whose operator copies volumes and starts members on them. */

import type { Node } from "../cluster.js";
import type { Overrides } from "../options.js";
import { DiskContent } from "../sim-disk.js";
import type { Machine } from "../sim-env.js";
import { Scenario } from "./scenario.js";

export interface Volume extends Pick<Machine, "databases" | "disk"> {
  /** The member whose data directory it holds. */
  readonly name: string;
}

export class JoinScenario extends Scenario {
  constructor(join: NonNullable<Overrides["join"]>, members: 1 | 3 | 5 = 3) {
    super(1, { join, members, preVote: true, snapshotCount: 1000, segmentSizeBytes: 64 * 1024 });
  }

  /** An empty machine, which is not started. */
  add(name: string, clusterSize: number): Node {
    const node = this.cluster.addNode(name);
    node.clusterSize = clusterSize;
    return node;
  }

  stop(...nodes: readonly Node[]): void {
    for (const node of nodes) this.cluster.crash(node, { losesPower: false, downMs: 1e9 });
  }

  start(...nodes: readonly Node[]): void {
    for (const node of nodes) this.cluster.boot(node);
  }

  /** As a snapshot of a running machine's volume. */
  copyOf({ name, machine }: Node): Volume {
    const volume: Volume = { name, disk: new DiskContent(), databases: new Map() };
    copy(machine, volume, (path) => path);
    return volume;
  }

  /** Stops the member, and gives it a copy of the volume, or an empty one. */
  mount(node: Node, volume?: Volume): void {
    this.stop(node);
    const { disk, databases } = node.machine;
    for (const content of [disk.files, disk.directories, databases]) content.clear();
    const source = volume ?? { name: node.name, disk: new DiskContent(), databases: new Map() };
    copy(source, node.machine, (path) => path.replace(`/${source.name}`, `/${node.name}`));
  }

  /** Wipes the member, and waits until it votes under a new id. */
  async replace(node: Node): Promise<void> {
    this.mount(node);
    this.start(node);
    await this.settled();
  }

  /** Cuts the links between these machines and all others. */
  isolate(...nodes: readonly Node[]): void {
    for (const { machine: one } of nodes) {
      for (const { machine: other } of this.cluster.nodes.filter((node) => !nodes.includes(node))) {
        this.cluster.fabric.cut(one.host, other.host);
        this.cluster.fabric.cut(other.host, one.host);
      }
    }
  }

  /** Waits until these machines serve, and are all the members and all the voters in each other's tables. */
  async settled(nodes: readonly Node[] = this.cluster.nodes): Promise<void> {
    const isSettled = ({ serving, member }: Node): boolean =>
      serving &&
      member?.leader !== 0n &&
      member?.membership.members().length === nodes.length &&
      nodes.every((node) => member.membership.member(node.member?.memberId ?? 0n)?.isLearner === false);
    await this.until(`one cluster of ${nodes.map(({ name }) => name)}`, 60_000, () => nodes.every(isSettled));
    // A member that is killed at once may not have stored that the last change was committed.
    await this.run(300);
  }

  /** Runs for `durationMs`, and tells whether the machine's member was started at any time. */
  async startsWithin(node: Node, durationMs: number): Promise<boolean> {
    const deadline = this.world.now + durationMs;
    await this.until(
      "the time is over",
      durationMs + 100,
      () => node.member !== undefined || this.world.now >= deadline,
    );
    return node.member !== undefined;
  }

  hasSetAside({ name, machine }: Node): boolean {
    return [...machine.disk.files.keys()].some((path) => path.startsWith(`/${name}/set-aside/member/wal/`));
  }
}

function copy(from: Omit<Volume, "name">, to: Omit<Volume, "name">, rename: (path: string) => string): void {
  to.disk.copyFrom(from.disk, rename);
  for (const [path, content] of from.databases) to.databases.set(rename(path), content.copy());
}
