/** What the checks at a start need to know of a database. */

import { emptyBytes } from "@etcd-ts/api";
import { type Backend, type Membership, readApplied } from "@etcd-ts/store";
import { BootstrapError } from "../config/bootstrap-error.js";
import { type Database, tableNames } from "../database.js";
import { readOwner } from "../storage/backend/owner.js";
import { withAdvice } from "../storage/recovery-advice.js";
import type { DatabaseFacts } from "./matching-snapshot-record.js";

/** Throws `BootstrapError` when the database has keys but no applied index, as a copy that was interrupted has. */
export function databaseFacts(
  { database, description }: { readonly database: Database; readonly description: string },
  backend: Backend,
  membership: Membership,
): DatabaseFacts {
  const applied = readApplied(backend);
  if (applied.index === 0) {
    database.scan(tableNames.indexOf("key"), emptyBytes, undefined, () => {
      throw new BootstrapError(withAdvice(`${description} is incomplete: it has keys, but no applied index`));
    });
  }
  return {
    description,
    applied,
    owner: readOwner(database),
    knowsMember: (id) => membership.isRemoved(id) || membership.members().some((member) => member.id === id),
  };
}
