/**
 * `etcd console`: the console for members that have none, as Go's. It serves the page on this machine and hands what it
 * asks on to a member.
 */

import { type Command, ExitCode, ExitError, flag, type Invocation, stringFlag } from "@etcd-ts/cli";
import { GrpcServer, ZonedUrl } from "@etcd-ts/grpc";
import type { Logger, MemberHandler } from "@etcd-ts/server/internal";
import {
  createConsole,
  createRouter,
  guarding,
  hostRule,
  parseUrlList,
  readConsoleFile,
  reportHandler,
  withAccess,
} from "@etcd-ts/server/internal";
import { createClientLimits } from "../client-limits.js";
import { forwarding } from "./forward.js";
import { memberRequests } from "./member-request.js";
import { ClusterMonitor } from "./monitor.js";
import { behindToken } from "./token-gate.js";

/** This command has neither `--host-whitelist` nor `--cors`. */
const advice = {
  host: "to allow other host names, give --listen-addr an address that is not a loopback address",
  origin: "only the console's own page may call it; behind a proxy, let the proxy pass the Host header on",
};

export function consoleCommand(logger: Logger): Command<Invocation> {
  return {
    name: "console",
    short: "serve the console for members that have none",
    flags: [
      { name: "endpoints", type: "strings", default: "http://127.0.0.1:2379", help: "client URLs of the members" },
      stringFlag("listen-addr", "address to serve the console on", "127.0.0.1:2378"),
      stringFlag("cacert", "verify certificates of members using this CA bundle"),
      stringFlag("cert", "identify to members using this certificate file; the console's URL then has a random token"),
      stringFlag("key", "identify to members using this key file"),
      flag("insecure-skip-tls-verify", "do not verify certificates of members"),
    ],
    run: async ({ flags }) => {
      const endpoints = flags.strings("endpoints").map(endpointOf);
      if (endpoints.length === 0) throw new ExitError(ExitCode.error, "no endpoints found");
      const address = flags.string("listen-addr");
      const parsed = parseUrlList(`http://${address}`);
      const [listenUrl] = parsed.kind === "ok" ? parsed.value : [];
      if (listenUrl === undefined) throw new ExitError(ExitCode.error, `invalid listen address: ${address}`);
      const send = memberRequests({
        caFile: flags.string("cacert"),
        certFile: flags.string("cert"),
        keyFile: flags.string("key"),
        insecureSkipVerify: flags.bool("insecure-skip-tls-verify"),
        requireSubjectAltName: true,
      });
      const onFailure = (endpoint: string, error: string): void =>
        logger.log("warn", "a member did not respond", { endpoint, error });
      const monitor = new ClusterMonitor({ endpoints, send, onFailure });
      const cluster: MemberHandler = (exchange) =>
        reportHandler(async () => JSON.stringify(await monitor.report(exchange.headers["authorization"])))(exchange);
      const forward = forwarding({
        monitor,
        send,
        onFailure: (endpoint, error) => onFailure(endpoint.origin, error.message),
      });
      const routes = createRouter(
        new Map([
          [
            "/console/",
            createConsole({
              read: readConsoleFile,
              lastHour: forward,
              revisionTimes: forward,
              access: forward,
              cluster,
            }),
          ],
          ["/v3/", forward],
          ["/debug/vars", forward],
        ]),
      );
      const hosts = hostRule({ whitelist: [], listenUrls: [listenUrl], advertisedUrls: [] });
      const access = { cors: [], hosts };
      const open = withAccess(routes, access, { logger, advice });
      const { base, handler } = flags.string("cert") === "" ? { base: "", handler: open } : behindToken(open);
      const http = guarding(handler, logger);
      const server = new GrpcServer({ ...createClientLimits(logger).serverOptions, services: new Map(), http });
      // This reads the member list, so that the page's first report covers members that --endpoints does not name.
      await monitor.report(undefined);
      await server.listen({ host: listenUrl.host, port: Number(listenUrl.port), only: "http" });
      logger.log("info", "the console is ready", { url: `http://${address}${base}/console/` });
      // Until a signal ends the process.
      await new Promise(() => {});
    },
  };
}

function endpointOf(text: string): URL {
  const url = /^https?:\/\//.test(text) ? text : `http://${text}`;
  if (!ZonedUrl.canParse(url)) throw new ExitError(ExitCode.error, `error parsing endpoint ${JSON.stringify(text)}`);
  return new ZonedUrl(url);
}
