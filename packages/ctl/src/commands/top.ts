/** `etcdctl top`: who loads each member. */

import { load } from "@etcd-ts/api";
import type { TopResponse, Traffic } from "@etcd-ts/api/loadpb";
import { badArguments, ExitCode, ExitError, humanBytes, intFlag, printable, table } from "@etcd-ts/cli";
import type { Command } from "../context.js";
import { messageOf } from "../error-text.js";
import { jsonLine } from "../printer.js";
import { askedEndpoints, clusterFlag } from "./endpoint.js";
import { groups } from "./groups.js";
import { isUnimplemented } from "./quota.js";

export const topCommand: Command = {
  name: "top",
  // "etcdctl t" has always meant txn.
  needsWholeName: true,
  usage: "[options]",
  short: "Shows the busiest prefixes, users and addresses, slow requests and lagging watchers",
  long: `Shows the busiest prefixes, users and addresses, the slowest requests and the lagging watchers.

Each endpoint measures its own requests for --duration. With authentication on, only root may ask.`,
  examples: "  etcdctl top --cluster --duration=10s",
  group: groups.maintenance,
  flags: [
    clusterFlag,
    intFlag("depth", 'how many parts between "/" make a prefix', "2"),
    { name: "duration", type: "duration", default: "2s", help: "how long to measure, at most 1m" },
    intFlag("limit", "rows of each table, at most 100", "10"),
  ],
  run: async (context) => {
    const { args, flags, io } = context;
    if (args.length > 0) throw badArguments("top command accepts no arguments");
    const connected = await context.connect();
    const durationMs = Math.ceil(flags.durationMs("duration"));
    const timeoutMs = durationMs + connected.timed.timeoutMs;
    const options = { durationMs, timeoutMs, depth: flags.number("depth"), limit: flags.number("limit") };
    const endpoints = await askedEndpoints(context, connected);
    const results = await Promise.allSettled(
      endpoints.map((each) => connected.clientOf(each).maintenance.top(options)),
    );
    for (const [index, result] of results.entries()) {
      const endpoint = endpoints[index] as string;
      if (result.status === "fulfilled") {
        const text = (): string => report(endpoint, result.value);
        connected.printer.print({ simple: text, table: text, json: () => jsonLine(load.top.response, result.value) });
      } else {
        const why = isUnimplemented(result.reason)
          ? "it is Go etcd, an older release or a proxy"
          : messageOf(result.reason);
        io.error(`Failed to measure the load of ${endpoint}: ${why}\n`);
      }
    }
    if (results.some(({ status }) => status === "rejected"))
      throw new ExitError(ExitCode.error, "not all endpoints were measured");
  },
};

function shown(text: string | Uint8Array): string {
  return printable(text) || "(none)";
}

function report(endpoint: string, top: TopResponse): string {
  const perSecond = (count = 0): number => Math.round((count * 10_000) / top.durationMs) / 10;
  const bytes = (count = 0): string => `${humanBytes(Math.round(perSecond(count)))}/s`;
  const section = (head: string[], rows: string[][]): string => (rows.length === 0 ? "" : table(head, rows));
  const traffic = (name: string, rows: readonly Traffic[]): string =>
    section(
      [name, "requests/s", "received", "sent", "errors"],
      rows.map((row) => [
        shown(row.name),
        `${perSecond(row.requests)}`,
        bytes(row.receivedBytes),
        bytes(row.sentBytes),
        `${row.errors}`,
      ]),
    );
  const { requests, receivedBytes, sentBytes } = top.total ?? {};
  return [
    `${endpoint}: ${perSecond(requests)} requests/s, ${bytes(receivedBytes)} received, ${bytes(sentBytes)} sent\n`,
    traffic("prefix", top.prefixes),
    traffic("user", top.users),
    traffic("address", top.addresses),
    section(
      ["slowest request", "key", "user", "address", "latency"],
      top.slowest.map(({ method, key, user, address, microseconds }) => [
        method.slice(method.lastIndexOf("/") + 1),
        ...[key, user, address].map(shown),
        `${(microseconds / 1000).toFixed(1)} ms`,
      ]),
    ),
    section(
      ["lagging watcher", "user", "address", "revisions behind", "queued"],
      top.laggingWatchers.map(({ key, user, address, revisionsBehind, queuedBytes }) => [
        ...[key, user, address].map(shown),
        `${revisionsBehind}`,
        humanBytes(queuedBytes),
      ]),
    ),
  ].join("");
}
