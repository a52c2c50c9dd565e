/**
 * The program `etcdutl`: works on files of a member that does not run.
 *
 * Source: etcd etcdutl/etcdutl (command names, flags, texts, exit codes).
 */

import { build, formatBuild } from "@etcd-ts/api/build";
import {
  type Command,
  exitOnSignalsAsFirstProcess,
  helpCommand,
  type Invocation,
  makeCompletionCommand,
  nameProcess,
  nodeIo,
  type Program,
  runProgram,
  stringFlag,
} from "@etcd-ts/cli";
import { ignoreUnusedSignals } from "@etcd-ts/cli/signals";
import { createNodeEnv, damagePorts, flushLogs, serverVersion } from "@etcd-ts/server/internal";
import { certCommand } from "./cert/command.js";
import { convertCommand } from "./convert.js";
import { defragCommand } from "./defrag.js";
import { dumpCommand } from "./dump.js";
import { hashKvCommand } from "./hashkv.js";
import { migrateCommand } from "./migrate.js";
import { openCertificateDirectory } from "./platform/certificate-directory.js";
import { hasFlock } from "./platform/flock.js";
import { OwnershipKeeper } from "./platform/keep-ownership.js";
import { isInside } from "./platform/paths.js";
import { withSeekable } from "./platform/piped-snapshot.js";
import { withScratch } from "./platform/scratch.js";
import { salvageCommand } from "./salvage.js";
import { snapshotCommand } from "./snapshot.js";
import type { ToolEnv } from "./tool-env.js";
import { verifyCommand } from "./verify.js";

nameProcess("etcdutl");

const env: ToolEnv = {
  ...createNodeEnv({ log: { format: "console", outputs: ["stderr"], rotation: undefined } }),
  ...damagePorts,
  withScratch,
  withSeekable,
  isInside,
  hasFlock,
};
const keeper = new OwnershipKeeper();
keeper.guard(env.disk);

const versionCommand: Command<Invocation> = {
  name: "version",
  short: "Prints the version of etcdutl",
  run: async ({ io }) => {
    io.out(`etcdutl version: ${serverVersion}\nAPI version: ${serverVersion.replace(/\.\d+$/, "")}\n`);
    io.out(`etcd-ts version: ${formatBuild(build)}\n`);
  },
};

const root: Command<Invocation> = {
  name: "etcdutl",
  short: "An administrative command line tool for etcd3.",
  inheritedFlags: [
    {
      name: "timeout",
      type: "duration",
      default: "10s",
      help: "time to wait to obtain a file lock on db file, 0 to block indefinitely",
    },
    stringFlag("write-out", "set the output format (fields, json, protobuf, simple, table)", "simple", {
      short: "w",
      values: ["fields", "json", "protobuf", "simple", "table"],
    }),
  ],
  commands: [
    defragCommand(env),
    snapshotCommand(env),
    hashKvCommand(env),
    versionCommand,
    makeCompletionCommand("etcdutl"),
    migrateCommand(env),
    convertCommand(env),
    { ...dumpCommand(env), escapesOutput: true },
    { ...verifyCommand(env), escapesOutput: true },
    { ...salvageCommand(env), escapesOutput: true },
    certCommand(openCertificateDirectory),
    helpCommand,
  ],
};

const program: Program<Invocation> = {
  root,
  helpIsUsage: true,
  execute: (run, invocation) => keeper.run(run, invocation),
};

/** What a command prints comes behind what it has logged. */
function afterLogs<Text>(print: (text: Text) => void): (text: Text) => void {
  return (text) => {
    flushLogs();
    print(text);
  };
}

const io = nodeIo();
Object.assign(io, { out: afterLogs(io.out), error: afterLogs(io.error) });
ignoreUnusedSignals();
exitOnSignalsAsFirstProcess();
void runProgram(program, process.argv.slice(2), io).then((exitCode) => {
  process.exitCode = exitCode;
});
