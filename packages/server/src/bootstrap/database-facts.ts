/** What the checks at a start need to know of a database. */

import { emptyBytes } from "@etcd-ts/api";
import { type Backend, type Membership, readApplied } from "@etcd-ts/store";
import { BootstrapError } from "../config/bootstrap-error.js";
import { type Database, tableNames } from "../database.js";
import { readOwner } from "../storage/backend/owner.js";
import { hasAppliedOnlyFounding } from "../storage/founding-term.js";
import { withAdvice } from "../storage/recovery-advice.js";
import type { DatabaseFacts } from "./matching-snapshot-record.js";

/** Throws `BootstrapError` when the database has keys but no applied index, as a copy that was interrupted has. */
export function databaseFacts(
  { database, description }: { readonly database: Database; readonly description: string },
  backend: Backend,
  membership: Membership,
): DatabaseFacts {
  const applied = readApplied(backend);
  let isRestored = false;
  if (applied.index === 0 || hasAppliedOnlyFounding(applied)) {
    database.scan(tableNames.indexOf("key"), emptyBytes, undefined, () => {
      if (applied.index === 0)
        throw new BootstrapError(withAdvice(`${description} is incomplete: it has keys, but no applied index`));
      isRestored = true;
      return false;
    });
  }
  return {
    description,
    applied,
    isRestored,
    owner: readOwner(database),
    knowsMember: (id) => membership.isRemoved(id) || membership.members().some((member) => member.id === id),
  };
}
