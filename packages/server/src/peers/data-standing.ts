/**
 * A member's standing (quarantine/data-state.ts) as an HTTP header, such as `unconfirmed shares=8e9e,91bc other-version`. It
 * goes with hashes, digests, snapshots and copies. In a request for a hash, it says that the sender counts shared votes.
 */

import type { Standing } from "../quarantine/data-state.js";
import type { Quarantine } from "../quarantine/quarantine.js";
import { type DataState, sharersMax } from "../storage/data-record.js";
import { hexId, parseHexId } from "./identity.js";

type Headers = Readonly<Record<string, string>>;

const header = "x-data-state";
const sharesPrefix = "shares=";
const otherVersion = "other-version";

export function standingHeaders({ state, sharesVoteWith, keepsOtherVersion }: Standing): Headers {
  const shares = sharesVoteWith.length === 0 ? [] : [sharesPrefix + sharesVoteWith.join(",")];
  return { [header]: [state, ...shares, ...(keepsOtherVersion ? [otherVersion] : [])].join(" ") };
}

/** Undefined for Go etcd and earlier releases. A state that this release does not know counts as unconfirmed. */
export function standingIn(headers: Headers): Standing | undefined {
  const [first, ...words] = headers[header]?.split(" ") ?? [];
  if (first === undefined) return undefined;
  const state: DataState = first === "confirmed" || first === "damaged" ? first : "unconfirmed";
  const shares = words.find((word) => word.startsWith(sharesPrefix))?.slice(sharesPrefix.length) ?? "";
  const ids = shares.split(",", sharersMax).flatMap((text) => parseHexId(text) ?? []);
  return { state, sharesVoteWith: ids.map(hexId), keepsOtherVersion: words.includes(otherVersion) };
}

/** Why the member gives no hash or digest to a request with these headers; undefined when it gives one. */
export function reasonToAbstain(quarantine: Pick<Quarantine, "data" | "may">, headers: Headers): string | undefined {
  // Without a hash, the leader has no cause to stop all writes.
  if (!quarantine.may("vote")) return "corrupt member";
  // Go etcd and earlier releases would count the same vote twice.
  const isShared = quarantine.data.standing.sharesVoteWith.length > 0;
  return isShared && standingIn(headers) === undefined ? "unconfirmed copy" : undefined;
}
