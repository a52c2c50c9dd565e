/**
 * `etcd gateway start`: one address for clients that know nothing of the cluster's members.
 *
 * Source: etcd server/etcdmain/gateway.go.
 */

import { type Command, ExitCode, ExitError, flag, type Invocation, stringFlag, textOf } from "@etcd-ts/cli";
import { systemResolver } from "@etcd-ts/grpc";
import type { Logger } from "@etcd-ts/server/internal";
import { notifyReady } from "@etcd-ts/server/internal";
import { discover, hostAndPort } from "../addresses.js";
import { TcpProxy } from "./proxy.js";
import { type Remote, remoteText } from "./remotes.js";

export const gatewayCommand = (logger: Logger): Command<Invocation> => ({
  name: "start",
  short: "start the gateway",
  flags: [
    stringFlag("listen-addr", "listen address", "127.0.0.1:23790"),
    stringFlag("discovery-srv", "DNS domain used to bootstrap initial cluster"),
    stringFlag("discovery-srv-name", "service name to query when using DNS discovery"),
    flag("insecure-discovery", "accept insecure SRV records"),
    stringFlag(
      "trusted-ca-file",
      "path to the client server TLS CA file for verifying the discovered endpoints when discovery-srv is provided.",
    ),
    { name: "endpoints", type: "strings", default: "127.0.0.1:2379", help: "comma separated etcd cluster endpoints" },
    {
      name: "retry-delay",
      type: "duration",
      default: "1m0s",
      help: "duration of delay before retrying failed endpoints",
    },
  ],
  run: async ({ flags, io }) => {
    logger.log("info", "Running: ", { args: process.argv.slice(1) });
    const discovered = await discover(
      {
        domain: flags.string("discovery-srv"),
        serviceName: flags.string("discovery-srv-name"),
        isInsecure: flags.bool("insecure-discovery"),
        caFile: flags.string("trusted-ca-file"),
      },
      logger,
    );
    const remotes = discovered.length > 0 ? discovered : flags.strings("endpoints").map(remoteOf);
    if (remotes.length === 0) throw new ExitError(ExitCode.error, "no endpoints found");
    const address = hostAndPort(flags.string("listen-addr"));
    if (address === undefined) {
      throw new ExitError(ExitCode.error, `failed to validate listen address: ${flags.string("listen-addr")}`);
    }
    await refuseRing(address, remotes);
    const proxy = new TcpProxy({ ...address, remotes, retryDelayMs: flags.durationMs("retry-delay"), logger });
    await proxy.start();
    const socketPath = io.environment["NOTIFY_SOCKET"];
    if (socketPath !== undefined) await notifyReady(socketPath, logger);
    // Until a signal ends the process.
    await new Promise(() => {});
  },
});

/** URLs lose all but their host and port: what is passed on is bytes. */
function remoteOf(endpoint: string): Remote {
  // In a URL, the `%` before the zone of an IPv6 address is escaped.
  const authority = /^[a-z]+:\/\/([^/]*)/i.exec(endpoint)?.[1]?.replace("%25", "%");
  const address = hostAndPort(authority ?? endpoint);
  if (address === undefined) {
    throw new ExitError(ExitCode.error, `error parsing endpoint ${JSON.stringify(endpoint)}`);
  }
  return { ...address, host: address.host || "127.0.0.1", priority: 0, weight: 0 };
}

/** A gateway that is its own member would pass connections on for ever. */
async function refuseRing(own: { readonly host: string; readonly port: number }, remotes: readonly Remote[]) {
  const ownAddresses = await addressesOf(own.host, "failed to resolve listen host:");
  for (const remote of remotes) {
    const addresses = await addressesOf(remote.host, "failed to resolve endpoint host:");
    if (remote.port !== own.port || !addresses.some((address) => ownAddresses.includes(address))) continue;
    const message = `${remoteText(remote)} should not resolve to the gateway listen addr (${remoteText(own)})`;
    throw new ExitError(ExitCode.error, `SRV or endpoint ${message}`);
  }
}

async function addressesOf(host: string, failure: string): Promise<readonly string[]> {
  if (host === "") return [];
  try {
    return await systemResolver.addresses(host);
  } catch (error) {
    throw new ExitError(ExitCode.error, `${failure} ${host} (${textOf(error)})`);
  }
}
