import { createRangeResponse } from "@etcd-ts/api/etcdserverpb";
import { badArguments, ExitCode, ExitError, flag } from "@etcd-ts/cli";
import { Election } from "@etcd-ts/client";
import { aborted, contend } from "../contend.js";
import type { Command, Connected } from "../context.js";
import { printGet } from "./get.js";
import { groups } from "./groups.js";

/** Seconds. Source: etcd client/v3/concurrency/session.go defaultSessionTTL. */
const ttl = 60;

export const electCommand: Command = {
  name: "elect",
  usage: "<election-name> [proposal]",
  short: "Observes and participates in leader election",
  group: groups.concurrency,
  flags: [flag("listen", "observation mode", { short: "l" })],
  run: async ({ args, flags, connect, io }) => {
    const [name, proposal] = args;
    if (name === undefined || args.length > 2) {
      throw badArguments("elect takes one election name argument and an optional proposal argument");
    }
    const connected = await connect();
    if (flags.bool("listen")) {
      if (proposal !== undefined) throw badArguments("proposal given but -l is set");
      return observe(connected, name, io.interruption());
    }
    if (proposal === undefined) throw badArguments("no proposal argument but -l not set");
    return campaign(connected, name, proposal, io.interruption());
  },
};

async function observe({ client, printer }: Connected, name: string, interruption: AbortSignal): Promise<void> {
  const election = new Election({ client, leaseId: 0n }, name);
  try {
    for await (const { header, kv } of election.observe({ signal: interruption })) {
      printGet(createRangeResponse({ header, kvs: [kv] }), printer);
    }
  } catch (error) {
    if (!interruption.aborted) throw error;
  }
  if (!interruption.aborted) throw new ExitError(ExitCode.error, "elect: observer lost");
}

async function campaign(
  { client, printer }: Connected,
  name: string,
  proposal: string,
  interruption: AbortSignal,
): Promise<void> {
  await contend(client, {
    ttl,
    interruption,
    acquire: async (session) => {
      const election = new Election(session, name);
      await election.campaign(proposal, { signal: interruption });
      return election;
    },
    hold: async (election) => {
      const { leadership, signal: lost } = election;
      if (leadership !== undefined) printGet(await client.kv.get(leadership.key), printer);
      await aborted(AbortSignal.any([interruption, lost]));
      if (lost.aborted) throw new ExitError(ExitCode.error, "elect: session expired");
      await election.resign();
    },
  });
}
