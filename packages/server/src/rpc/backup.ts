/** backuppb.Backup: the member's journal, for backups. Our own; etcd has none like it. */

import { backup } from "@etcd-ts/api";
import type { Member } from "../member/member.js";
import { type Handlers, unary } from "./method.js";

export function backupServices(member: Pick<Member, "commitBackend" | "headerFields" | "journal">): Handlers {
  return new Map([
    unary(backup.journal, (context, { afterIndex }, respond) => {
      const { journal } = member;
      const { id: journalId, earlierIds: earlierJournalIds, openedIndex, start, end } = journal;
      const header = member.headerFields(end.revision);
      const response = {
        header,
        journalId,
        earlierJournalIds,
        openedIndex,
        start,
        end,
        ...journal.pageAfter(afterIndex),
      };
      // A backup is never ahead of the member's database, so a member that starts behind its backup has lost data.
      member.commitBackend().then(
        () => respond(response),
        () => context.refuse("stopped"),
      );
    }),
  ]);
}
