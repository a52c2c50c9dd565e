/**
 * What stands between clients and members, as a program of its own: `etcd gateway`, `etcd grpc-proxy`, `etcd console`.
 *
 * Source: etcd server/etcdmain/main.go.
 */

import {
  type Command,
  exitOnSignalsAsFirstProcess,
  type Invocation,
  nameProcess,
  nodeIo,
  type Program,
  runProgram,
  withoutSecrets,
} from "@etcd-ts/cli";
import { ignoreUnusedSignals } from "@etcd-ts/cli/signals";
import { useProxy } from "@etcd-ts/grpc";
import { endBySignal, killIfLogBlocksExit, printText } from "@etcd-ts/server/internal";
import { proxyLogger } from "./logger.js";
import { gatewayCommand } from "./tcp/command.js";

nameProcess("etcd");
// Go's gateway passes bytes on without gRPC, and so connects directly.
if (process.argv[2] !== "gateway") useProxy(process.env);

const logger = proxyLogger("info");

const root: Command<Invocation> = { name: "etcd", short: "etcd server" };

const program: Program<Invocation> = {
  root,
  commandLoaders: {
    console: async () => (await import("./console/command.js")).consoleCommand(logger),
    gateway: () => ({ name: "gateway", short: "gateway related command", commands: [gatewayCommand(logger)] }),
    "grpc-proxy": async () => ({
      name: "grpc-proxy",
      short: "grpc-proxy related command",
      commands: [(await import("./grpc/command.js")).grpcProxyCommand],
    }),
  },
  execute: (run, invocation) => run(invocation),
};
const io = Object.assign(nodeIo(), { error: (text: string) => printText("stderr", withoutSecrets(text)) });
exitOnSignalsAsFirstProcess();
ignoreUnusedSignals();
killIfLogBlocksExit();
for (const signal of ["SIGTERM", "SIGINT"] as const) process.on(signal, () => endBySignal(signal));
void runProgram(program, process.argv.slice(2), io).then((exitCode) => process.exit(exitCode));
