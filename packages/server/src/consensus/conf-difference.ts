import { type ConfChange, ConfChangeType, type ConfState } from "@etcd-ts/raft";

type Members = Pick<ConfState, "voters" | "learners">;

/**
 * The single changes that turn one configuration into another. Voters are added first, since Raft refuses a
 * configuration without any.
 */
export function confChangesBetween(from: Members, to: Members): readonly ConfChange[] {
  const changes = (type: ConfChangeType, ids: readonly bigint[], except: readonly bigint[]): readonly ConfChange[] =>
    ids.filter((id) => !except.includes(id)).map((nodeId) => ({ id: 0n, type, nodeId, context: undefined }));
  return [
    ...changes(ConfChangeType.addNode, to.voters, from.voters),
    ...changes(ConfChangeType.addLearnerNode, to.learners, from.learners),
    ...changes(ConfChangeType.removeNode, [...from.voters, ...from.learners], [...to.voters, ...to.learners]),
  ];
}
