/** `etcdctl quota`: limits on what a prefix may hold and on what a user may do. */

import { setTimeout as delay } from "node:timers/promises";
import { quotaNameError, quotaRuleError } from "@etcd-ts/api";
import {
  badArguments,
  ExitCode,
  ExitError,
  type FlagValues,
  flag,
  humanBytes,
  printable,
  stringFlag,
  table,
} from "@etcd-ts/cli";
import { type EtcdClient, isEtcdError, type Quota, type QuotaRule } from "@etcd-ts/client";
import type { Command, Context } from "../context.js";
import { messageOf } from "../error-text.js";
import { groups } from "./groups.js";

/** Flag, field of the rule, and help. */
const limits = [
  ["bytes", "bytes", "with --prefix: bytes of live keys and their values, such as 500MB or 2GiB"],
  ["keys", "keys", "with --prefix: number of live keys"],
  ["leases", "leases", "with --for-user: leases granted through each member"],
  ["watchers", "watchers", "with --for-user: watchers on each member"],
  ["requests-per-second", "requestsPerSecond", "with --for-user: requests per second on each member"],
  ["bytes-per-second", "bytesPerSecond", "with --for-user: bytes of requests and responses per second on each member"],
] as const;

export const quotaCommand: Command = {
  name: "quota",
  short: "Quota and rate limit related commands",
  group: groups.maintenance,
  commands: [
    {
      name: "delete",
      usage: "<name>",
      short: "Deletes a quota rule",
      run: async ({ args, connect, io }) => {
        const name = nameOf(args, "delete");
        const { client, timed } = await connect();
        if (!(await client.quota.delete(name, timed))) throw new ExitError(ExitCode.error, `there is no quota ${name}`);
        io.out(`Quota ${name} deleted\n`);
      },
    },
    { name: "list", short: "Lists the quota rules and their use, as one member sees it", run: list },
    {
      name: "set",
      usage: "<name> [options]",
      short: "Creates or replaces a quota rule",
      examples: `  etcdctl quota set team-a --prefix=/team-a/ --bytes=500MB --keys=100000
  etcdctl quota set ci --for-user=ci --requests-per-second=200 --watchers=1000 --report-only`,
      flags: [
        stringFlag("prefix", "the prefix whose keys are limited"),
        stringFlag("for-user", "the user, or common name of a client certificate, that is limited"),
        ...limits.map(([name, , help]) => stringFlag(name, help)),
        flag("report-only", "count and log what the rule would refuse, and refuse nothing"),
      ],
      run: set,
    },
  ],
};

function nameOf(args: readonly string[], command: string): string {
  if (args.length !== 1) throw badArguments(`quota ${command} command requires the name of a quota as its argument`);
  return args[0] as string;
}

async function set({ args, flags, connect, io }: Context): Promise<void> {
  const name = nameOf(args, "set");
  const rule = ruleOf(flags);
  const error = quotaNameError(name) ?? quotaRuleError(rule);
  if (error !== undefined) throw badArguments(error);
  const { client, clientOf, timed } = await connect();
  await client.quota.set(name, rule as QuotaRule, timed).catch(explainUnimplemented);
  io.out(`Quota ${name} set\n`);
  if (flags.has("prefix") && flags.string("prefix") === "") {
    io.error("Warning: --prefix is empty, so the rule limits all keys of the cluster together\n");
  }
  const stored = await countedQuota(client, name, timed).catch(() => undefined);
  for (const excess of stored === undefined ? [] : excessesOf(stored)) io.error(`Warning: ${excess}\n`);
  const user = flags.string("for-user");
  // Only root may look, and the rule is set either way.
  const known = user === "" ? undefined : await client.auth.userList(timed).catch(() => undefined);
  if (known?.users.includes(user) === false) {
    io.error(
      `Warning: there is no user ${JSON.stringify(user)}; the rule applies to a client certificate of that name\n`,
    );
  }
  const { members } = await client.cluster.memberList(timed);
  const checks = members.map(async ({ name: member, isLearner, clientUrls: [url] }) => {
    if (isLearner || url === undefined) return;
    try {
      await clientOf(url).quota.list(timed);
    } catch (failure) {
      const why = isUnimplemented(failure)
        ? "does not enforce quotas: it is Go etcd or an older release"
        : `did not report whether it enforces quotas: ${messageOf(failure)}`;
      io.error(`Warning: member ${JSON.stringify(member)} ${why}\n`);
    }
  });
  await Promise.all(checks);
}

const countingPauseMs = 100;

/** The rule with its use. A large prefix takes time to count, which is waited for until the command's timeout. */
async function countedQuota(
  client: EtcdClient,
  name: string,
  timed: { readonly timeoutMs: number },
): Promise<Quota | undefined> {
  const deadlineMs = performance.now() + timed.timeoutMs;
  for (;;) {
    const quota = (await client.quota.list(timed)).find((each) => each.name === name);
    if (quota?.counting !== true || excessesOf(quota).length > 0 || performance.now() > deadlineMs) return quota;
    await delay(countingPauseMs);
  }
}

/** The limits that are exceeded already, in words. */
function excessesOf(quota: Quota): string[] {
  const set: Readonly<Record<string, unknown>> = { ...quota.rule };
  return (["keys", "bytes", "leases", "watchers"] as const).flatMap((unit) => {
    const limit = set[unit];
    if (typeof limit !== "number" || quota[unit] <= limit) return [];
    const use = `${quota.counting ? "at least " : ""}${quota[unit]} ${unit}`;
    const effect = quota.rule?.reportOnly ? "reported" : "refused";
    return [
      `the limit of ${limit} ${unit} is already exceeded, with ${use} in use; requests that add more are ${effect}`,
    ];
  });
}

function ruleOf(flags: FlagValues): object {
  const given = limits.filter(([name]) => flags.has(name));
  return {
    ...(flags.has("prefix") ? { prefix: flags.string("prefix") } : {}),
    ...(flags.has("for-user") ? { user: flags.string("for-user") } : {}),
    ...Object.fromEntries(given.map(([name, field]) => [field, amountOf(name, flags.string(name))])),
    ...(flags.bool("report-only") ? { reportOnly: true } : {}),
  };
}

function amountOf(name: string, text: string): number {
  const isSize = name.startsWith("bytes");
  const match = (isSize ? /^(\d+(?:\.\d+)?) ?(?:([kmgt])(i?))?b?$/i : /^(\d+)$/).exec(text);
  if (match === null) {
    const expected = isSize ? "a size such as 1000, 500MB or 2GiB" : "a whole number";
    throw badArguments(`--${name} must be ${expected}, not ${JSON.stringify(text)}`);
  }
  const [, number, unit = " ", binary] = match;
  return Math.round(Number(number) * (binary ? 1024 : 1000) ** " kmgt".indexOf(unit.toLowerCase()));
}

async function list({ args, connect }: Context): Promise<void> {
  if (args.length > 0) throw badArguments("quota list command accepts no arguments");
  const { client, printer, timed } = await connect();
  const quotas = await client.quota.list(timed).catch(explainUnimplemented);
  const rows = quotas.map((quota) => rowOf(quota).map(printable));
  printer.print({
    simple: () => rows.map((row) => `${row.join(", ")}\n`).join(""),
    table: () => table(["name", "applies to", "use and limits", "mode", "violations"], rows),
    json: () => `${JSON.stringify(quotas)}\n`,
  });
}

function rowOf(quota: Quota): string[] {
  const { name, rule, error, counting, violations } = quota;
  if (rule === undefined) return [JSON.stringify(name), "", error, "invalid", "0"];
  const set: Readonly<Record<string, unknown>> = { ...rule };
  const uses = limits.flatMap(([flagName, field]) => {
    const limit = set[field];
    if (typeof limit !== "number") return [];
    const shown = field.startsWith("bytes") ? humanBytes : String;
    if (field === "requestsPerSecond") return [`${limit} requests/s`];
    if (field === "bytesPerSecond") return [`${humanBytes(limit)}/s`];
    return [
      `${counting ? "at least " : ""}${shown(quota[field])} of ${shown(limit)}${field === "bytes" ? "" : ` ${flagName}`}`,
    ];
  });
  const subject = "prefix" in rule ? `prefix ${JSON.stringify(rule.prefix)}` : `user ${JSON.stringify(rule.user)}`;
  return [name, subject, uses.join("; "), rule.reportOnly ? "report only" : "enforced", String(violations)];
}

export function isUnimplemented(error: unknown): boolean {
  return isEtcdError(error) && error.code === 12;
}

function explainUnimplemented(error: unknown): never {
  if (!isUnimplemented(error)) throw error;
  throw new ExitError(
    ExitCode.error,
    "this endpoint has no quotas: it is Go etcd, an older release or a proxy; list only members of this release in --endpoints",
  );
}
