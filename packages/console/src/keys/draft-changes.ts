/** How a conflict or another name changes a draft, and which lease the draft may keep. */

import type { KeyValue } from "../gateway/api.js";
import type { Draft, Lifetime } from "./draft.js";

export function lifetimeOf(entry: KeyValue | undefined): Lifetime {
  return entry === undefined || entry.lease === "0" ? { kind: "forever" } : { kind: "lease", id: entry.lease };
}

/** Unless the user chose another expiry, the key keeps the lease that the other client gave it. */
export function afterConflict({ lifetime, base }: Draft, now: KeyValue | undefined): Partial<Draft> {
  const isChosen = lifetime.kind !== "lease" && lifetime.kind !== lifetimeOf(base).kind;
  return { base: now, hasConflict: true, lifetime: isChosen || now === undefined ? lifetime : lifetimeOf(now) };
}

/** What another client did to one key, its lease included, does not apply to a key of another name. */
export function afterRename({ lifetime }: Draft, name: string): Partial<Draft> {
  const own: Lifetime = lifetime.kind === "lease" ? { kind: "forever" } : lifetime;
  return { name, origin: undefined, base: undefined, hasConflict: false, lifetime: own };
}

/** The lease to offer as an expiry; "0" = none. A selected lease stays visible when the key has been deleted. */
export function offeredLease({ lifetime, base, origin }: Draft): string {
  return lifetime.kind === "lease" ? lifetime.id : ((base ?? origin)?.lease ?? "0");
}
