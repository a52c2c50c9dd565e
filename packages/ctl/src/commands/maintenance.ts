/** Single commands of maintenance: defragmentation, leadership, downgrade. */

import { maintenance } from "@etcd-ts/api";
import type { DowngradeResponse, MoveLeaderResponse } from "@etcd-ts/api/etcdserverpb";
import { badArguments, ExitCode, ExitError, formatDuration, hexId, parseUint64, textOf } from "@etcd-ts/cli";
import type { WithHeader } from "@etcd-ts/client";
import type { MetadataEntries } from "@etcd-ts/grpc";
import type { Command, Context } from "../context.js";
import { messageOf } from "../error-text.js";
import { explainUnreachable } from "../unreachable.js";
import { askedEndpoints, clusterFlag } from "./endpoint.js";
import { groups } from "./groups.js";

export const defragCommand: Command = {
  name: "defrag",
  short: "Defragments the storage of the etcd members with given endpoints",
  group: groups.maintenance,
  inheritedFlags: [clusterFlag],
  run: async (context) => {
    const { io } = context;
    const connected = await context.connect();
    let failures = 0;
    for (const endpoint of await askedEndpoints(context, connected)) {
      const startedAt = performance.now();
      const took = (): string => formatDuration(performance.now() - startedAt);
      try {
        await connected.clientOf(endpoint).maintenance.defragment(connected.timed);
        io.out(`Finished defragmenting etcd member[${endpoint}]. took ${took()}\n`);
      } catch (error) {
        failures++;
        explainUnreachable(error, [endpoint], io);
        io.error(`Failed to defragment etcd member[${endpoint}]. took ${took()}. (${messageOf(error)})\n`);
      }
    }
    if (failures > 0) throw new ExitError(ExitCode.error, "");
  },
};

export const moveLeaderCommand: Command = {
  name: "move-leader",
  usage: "<transferee-member-id>",
  short: "Transfers leadership to another etcd cluster member.",
  group: groups.maintenance,
  run: async ({ args, connect, io }) => {
    const [text] = args;
    if (text === undefined || args.length > 1) throw badArguments("move-leader command needs 1 argument");
    const target = targetOf(text);
    const { endpoints, clientOf, printer, timed } = await connect();
    for (const endpoint of endpoints) {
      const { maintenance: service } = clientOf(endpoint);
      const { leader, header } = await service.status(timed);
      if (leader !== header.memberId) continue;
      let trailers: MetadataEntries = [];
      const onTrailers = (received: MetadataEntries): void => {
        trailers = received;
      };
      const response: WithHeader<MoveLeaderResponse> = await service.moveLeader(target, { ...timed, onTrailers });
      printer.message(maintenance.moveLeader.response, response, {
        simple: () => `Leadership transferred from ${hexId(leader)} to ${hexId(target)}\n`,
      });
      const hold = trailers.find(([name]) => name === "leader-hold")?.[1];
      if (hold !== undefined) io.error(holdNotice(target, Number(hold)));
      return;
    }
    throw badArguments(`no leader endpoint given at [${endpoints.join(" ")}]`);
  },
};

/** `seconds` is not a number if the new leader knows no priorities. */
function holdNotice(leader: bigint, seconds: number): string {
  const lower = `Member ${hexId(leader)} has a lower --leader-priority than another voter.`;
  return Number.isNaN(seconds)
    ? `${lower} It runs Go etcd or an earlier release, so it will not hand leadership back by itself.\n`
    : `${lower} It keeps the leadership for ${seconds / 60} minutes, and then hands it to a preferred member.\n`;
}

function targetOf(text: string): bigint {
  try {
    return parseUint64(text, 16);
  } catch (error) {
    throw badArguments(textOf(error));
  }
}

export const downgradeCommand: Command = {
  name: "downgrade",
  short: "Downgrade related commands. Use `etcdctl downgrade --help` to see subcommands",
  long: "Downgrade related commands",
  group: groups.maintenance,
  commands: [
    {
      name: "cancel",
      short: "Cancel the ongoing downgrade action to cluster",
      run: (context) => downgrade(context, "CANCEL", ""),
    },
    {
      name: "enable",
      usage: "<TARGET_VERSION>",
      short: "Start a downgrade action to cluster",
      run: (context) => downgrade(context, "ENABLE", versionOf(context.args)),
    },
    {
      name: "validate",
      usage: "<TARGET_VERSION>",
      short: "Validate downgrade capability before starting downgrade",
      run: (context) => downgrade(context, "VALIDATE", versionOf(context.args)),
    },
  ],
};

function versionOf(args: readonly string[]): string {
  if (args[0] === undefined) throw badArguments("TARGET_VERSION not provided");
  if (args.length > 1) throw badArguments("too many arguments");
  if (args[0] === "") throw badArguments("target version not provided");
  return args[0];
}

async function downgrade(
  { connect }: Context,
  action: "VALIDATE" | "ENABLE" | "CANCEL",
  version: string,
): Promise<void> {
  const { client, printer, timed } = await connect();
  const response: WithHeader<DowngradeResponse> = await client.maintenance.downgrade(action, version, timed);
  printer.message(maintenance.downgrade.response, response, {
    simple: () => `Downgrade ${action.toLowerCase()} success, cluster version ${response.version}\n`,
  });
}
