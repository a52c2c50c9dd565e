/**
 * Quota rules. Each is stored as JSON under an ordinary key, so that Raft, snapshots and backups carry it and members
 * that know nothing of quotas can apply it.
 */

/** A rule's key is this prefix and its name. */
export const quotaKeyPrefix = "__etcd-ts/quotas/";
export const quotaRulesMax = 1000;
export const quotaRuleBytesMax = 4096;

/** Limits what is stored under a prefix, in the whole cluster. */
export interface PrefixQuotaRule {
  readonly prefix: string;
  /** Bytes of the names and values of live keys. */
  readonly bytes?: number;
  readonly keys?: number;
  /** Counts and logs what the rule would refuse, and refuses nothing. */
  readonly reportOnly?: boolean;
}

/** Limits a user, or a client certificate's common name, on each member. */
export interface UserQuotaRule {
  readonly user: string;
  readonly leases?: number;
  readonly watchers?: number;
  readonly requestsPerSecond?: number;
  /** Bytes of requests and their responses. */
  readonly bytesPerSecond?: number;
  readonly reportOnly?: boolean;
}

export type QuotaRule = PrefixQuotaRule | UserQuotaRule;

const limitsOf = {
  prefix: ["bytes", "keys"],
  user: ["leases", "watchers", "requestsPerSecond", "bytesPerSecond"],
} as const;

/** Why this cannot be the name of a rule; undefined if it can. */
export function quotaNameError(name: unknown): string | undefined {
  if (typeof name === "string" && /^[\w.-]{1,63}$/.test(name)) return undefined;
  return 'the name of a quota has 1 to 63 letters, digits, ".", "_" or "-"';
}

/** Why this is not a `QuotaRule`; undefined if it is one. */
export function quotaRuleError(rule: unknown): string | undefined {
  if (typeof rule !== "object" || rule === null || Array.isArray(rule)) return "a quota rule is an object";
  const fields = new Map(Object.entries(rule).filter(([, value]) => value !== undefined));
  if (fields.has("prefix") === fields.has("user")) return "a quota rule has either a prefix or a user";
  const kind = fields.has("prefix") ? "prefix" : "user";
  const subject = fields.get(kind);
  if (typeof subject !== "string") return `the ${kind} of a quota rule is a string`;
  if (subject.length > 512) return `the ${kind} of a quota rule has at most 512 characters`;
  if (kind === "user" && (subject === "" || subject === "root")) return "a quota rule names a user other than root";
  if (typeof (fields.get("reportOnly") ?? false) !== "boolean") return "reportOnly is true or false";
  fields.delete(kind);
  fields.delete("reportOnly");
  const limits: readonly string[] = limitsOf[kind];
  const allowed = `a quota rule for a ${kind} limits ${limits.join(", ")}`;
  for (const [name, value] of fields) {
    if (!limits.includes(name)) return `${allowed}, but not ${JSON.stringify(name.slice(0, 64))}`;
    const least = name.endsWith("PerSecond") ? 1 : 0;
    if (!Number.isSafeInteger(value) || value < least) return `${name} is a whole number of at least ${least}`;
  }
  return fields.size === 0 ? `${allowed}: give at least one limit` : undefined;
}
