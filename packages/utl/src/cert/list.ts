/** `etcdutl cert list`: what expires when. */

import { table } from "@etcd-ts/cli";
import { type Inventory, isReplaced, membersOf, sides } from "./inventory.js";

export interface ListRow {
  readonly name: string;
  readonly certificate: "server" | "peer" | "client" | "ca";
  /** RFC 3339. */
  readonly expires: string;
  readonly daysLeft: number;
  /** A certificate that was replaced still works until it expires or is revoked. */
  readonly state: "current" | "replaced" | "revoked" | "expired";
  readonly generation: number;
  readonly hosts: readonly string[];
}

const dayMs = 24 * 60 * 60 * 1000;

/** The first to expire comes first. Certificates that have expired and are in no folder are left out. */
export function listRows(inventory: Inventory, nowMs: number): readonly ListRow[] {
  const dates = (notAfterMs: number): Pick<ListRow, "expires" | "daysLeft" | "state"> => ({
    expires: new Date(notAfterMs).toISOString().replace(/\.\d+/, ""),
    daysLeft: Math.max(0, Math.floor((notAfterMs - nowMs) / dayMs)),
    state: notAfterMs <= nowMs ? "expired" : "current",
  });
  const authorities = inventory.trusted.flatMap(({ names, number, notAfterMs }) =>
    sides.map(
      (side): ListRow => ({
        name: names[side],
        certificate: "ca",
        ...dates(notAfterMs),
        generation: number,
        hosts: [],
      }),
    ),
  );
  const issued = inventory.issued.flatMap((record): ListRow[] => {
    const { holder, purpose, generation, notAfterMs, revokedMs } = record;
    const row = { name: holder, certificate: purpose, ...dates(notAfterMs), generation, hosts: [] };
    if (revokedMs === undefined && !isReplaced(inventory, record)) {
      return [{ ...row, hosts: membersOf(inventory).find(({ name }) => name === holder)?.hosts ?? [] }];
    }
    if (row.state === "expired" || generation < inventory.trusted[0].number) return [];
    return [{ ...row, state: revokedMs === undefined ? "replaced" : "revoked" }];
  });
  return [...issued, ...authorities].sort((a, b) => Date.parse(a.expires) - Date.parse(b.expires));
}

export function listText(rows: readonly ListRow[]): string {
  return table(
    ["name", "certificate", "expires", "days left", "state", "ca", "addresses"],
    rows.map((row) => [
      row.name,
      row.certificate,
      row.expires,
      `${row.daysLeft}`,
      row.state,
      `${row.generation}`,
      row.hosts.join(),
    ]),
  );
}
