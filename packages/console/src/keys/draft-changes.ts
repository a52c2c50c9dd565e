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

/** The leases to offer as an expiry. A selected lease stays visible when the key has been deleted. */
export function offeredLeases({ lifetime, base, origin, formerLease = "0" }: Draft): readonly string[] {
  const own = lifetime.kind === "lease" && lifetime.id !== formerLease ? lifetime.id : ((base ?? origin)?.lease ?? "0");
  return [...new Set([own, formerLease])].filter((id) => id !== "0");
}

/** The lease of the version that is restored turns out to have ended. */
export function afterFormerLeaseEnded({ lifetime, formerLease }: Draft): Partial<Draft> {
  const isSelected = lifetime.kind === "lease" && lifetime.id === formerLease;
  return { formerLease: undefined, lifetime: isSelected ? { kind: "forever" } : lifetime };
}
