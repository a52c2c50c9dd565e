/** Quota rules with their use, and their limits as text. Sizes have etcdctl's units: MB is decimal, and MiB binary. */

import type { QuotaRule } from "@etcd-ts/api";
import { decodeText, encodeText, parseKey, showKey } from "../basics/bytes.js";
import type { Api, WithHeader } from "../gateway/api.js";

export const limitsOf = {
  prefix: ["bytes", "keys"],
  user: ["requestsPerSecond", "bytesPerSecond", "watchers", "leases"],
} as const;

export type RuleKind = keyof typeof limitsOf;
export type Limit = (typeof limitsOf)[RuleKind][number];
export type Amounts = Readonly<Partial<Record<Limit, number>>>;

export interface Quota {
  readonly name: string;
  /** Undefined when the stored rule is invalid; `error` says why. */
  readonly rule: QuotaRule | undefined;
  readonly error: string;
  /** Rates have none. */
  readonly used: Amounts;
  /** The member is still counting, so the use is a lower bound. */
  readonly isCounting: boolean;
  readonly violations: number;
  readonly lastViolation: string;
}

type TextField = "name" | "rule" | "error" | "keys" | "bytes" | "leases" | "watchers" | "violations" | "last_violation";

interface WireQuotas extends WithHeader {
  readonly quotas?: readonly (Readonly<Partial<Record<TextField, string>>> & { readonly counting?: boolean })[];
}

export async function readQuotas(api: Api, signal: AbortSignal): Promise<readonly Quota[]> {
  const { quotas = [] } = await api.call<WireQuotas>("load/quotas", {}, signal);
  return quotas.map(({ name = "", rule, error = "", keys = 0, bytes = 0, leases = 0, watchers = 0, ...rest }) => ({
    name,
    rule: rule ? (JSON.parse(rule) as QuotaRule) : undefined,
    error,
    used: { keys: Number(keys), bytes: Number(bytes), leases: Number(leases), watchers: Number(watchers) },
    isCounting: rest.counting === true,
    violations: Number(rest.violations ?? 0),
    lastViolation: rest.last_violation ?? "",
  }));
}

export function kindOfRule(rule: QuotaRule): RuleKind {
  return "prefix" in rule ? "prefix" : "user";
}

export function subjectOf(rule: QuotaRule): string {
  return "prefix" in rule ? rule.prefix : rule.user;
}

/** A prefix has the escapes of keys. */
export function typedSubject(rule: QuotaRule): string {
  return "prefix" in rule ? showKey(encodeText(rule.prefix)) : rule.user;
}

/** The reverse of `typedSubject`. Undefined for a prefix that is not UTF-8, which a rule cannot hold. */
export function parseSubject(kind: RuleKind, text: string): string | undefined {
  return kind === "prefix" ? decodeText(parseKey(text)) : text;
}

/** The names under which clients can appear. */
export interface Identities {
  /** Undefined while authentication is disabled. */
  readonly users: readonly string[] | undefined;
  /** Clients may then also be known by the common name of a certificate, which no call lists. */
  readonly servesTls: boolean;
}

export interface QuotaEffect {
  readonly mode: "enforced" | "reportOnly" | "invalid" | "unmatched" | "certificatesOnly";
  /** Why no user can match the rule. */
  readonly cause?: "authDisabled" | "noSuchUser";
}

export function effectOf(rule: QuotaRule | undefined, { users, servesTls }: Identities): QuotaEffect {
  if (rule === undefined) return { mode: "invalid" };
  const mode = rule.reportOnly ? "reportOnly" : "enforced";
  if ("prefix" in rule || users?.includes(rule.user)) return { mode };
  const cause = users === undefined ? "authDisabled" : "noSuchUser";
  return { mode: !servesTls ? "unmatched" : rule.reportOnly ? mode : "certificatesOnly", cause };
}

export function isSize(limit: Limit): boolean {
  return limit.startsWith("bytes");
}

const units = ["TB", "TiB", "GB", "GiB", "MB", "MiB", "kB", "KiB"] as const;

/** Undefined unless it is a whole number, or for a size a number with a unit. */
export function parseAmount(limit: Limit, text: string): number | undefined {
  const match = (isSize(limit) ? /^(\d+(?:\.\d+)?) ?(?:([kmgt])(i?))?b?$/i : /^(\d+)$/).exec(text.trim());
  if (match === null) return undefined;
  const [, number, unit = " ", binary] = match;
  const amount = Math.round(Number(number) * (binary ? 1024 : 1000) ** " kmgt".indexOf(unit.toLowerCase()));
  return Number.isSafeInteger(amount) ? amount : undefined;
}

/** `parseAmount` reads it back exactly. */
export function exactAmount(limit: Limit, amount: number): string {
  const unit = isSize(limit) && amount > 0 ? units.find((each) => amount % bytesOf(each) === 0) : undefined;
  return unit === undefined ? String(amount) : `${amount / bytesOf(unit)} ${unit}`;
}

/** To three digits, in units of the same kind as its limit's. */
export function roundedSize(bytes: number, limitBytes: number): string {
  const isBinary = exactAmount("bytes", limitBytes).endsWith("iB");
  const unit = units.find((each) => each.includes("i") === isBinary && bytes >= bytesOf(each));
  return unit === undefined ? `${bytes} B` : `${Number((bytes / bytesOf(unit)).toPrecision(3))} ${unit}`;
}

function bytesOf(unit: string): number {
  return parseAmount("bytes", `1${unit}`) ?? 1;
}
