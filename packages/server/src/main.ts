/** The program `etcd`: reads flags, variables and file, starts a member, and stops it on a signal. */

import { existsSync, readFileSync } from "node:fs";
import { getPriority, hostname } from "node:os";
import { isatty } from "node:tty";
import { build, formatBuild } from "@etcd-ts/api/build";
import { nameProcess } from "@etcd-ts/cli";
import { ignoreUnusedSignals } from "@etcd-ts/cli/signals";
import { versionText } from "./config/help.js";
import { configFilePath, loadConfig } from "./config/load-config.js";
import type { MemberConfig } from "./config/member-config.js";
import { startFields } from "./config/start-fields.js";
import type { Etcd } from "./embed/embed.js";
import type { Env } from "./env.js";
import { blockingCalls, offLoopCalls } from "./platform/disk/file-calls.js";
import { fileThreads } from "./platform/disk/file-threads.js";
import type { NodeEnv } from "./platform/env.js";
import { endBySignal, killIfLogBlocksExit } from "./platform/log/exit.js";
import { printText } from "./platform/log/writers.js";
import { defaultHost } from "./platform/memory/host.js";
import { memoryLimits } from "./platform/memory/memory-limits.js";
import { serverVersion } from "./version.js";

const fileThreadsDelayMs = 250;

/** A function of its own, since what is bundled for `require` cannot use top-level await. */
async function main(): Promise<void> {
  nameProcess("etcd");
  ignoreUnusedSignals();
  killIfLogBlocksExit();
  const start = { argv: process.argv.slice(2), environment: process.env };
  // The member is loaded once there is one to run, and the file's parser, a sixth of all, only for a file.
  const parser = configFilePath(start) === "" ? undefined : await import("./config/config-file.js");
  const loaded = loadConfig({
    ...start,
    host: {
      // Asked only for a member that listens everywhere.
      get defaultHost() {
        return defaultHost();
      },
      get hostName() {
        return hostname();
      },
      exists: existsSync,
    },
    readFile: (path, notes) => {
      if (parser === undefined) throw new Error(`${path} is not the file that was named`);
      return parser.readConfigFile(readFileSync(path), notes);
    },
    version: versionText({
      version: serverVersion,
      build,
      nodeVersion: process.version,
      platform: process.platform,
      architecture: process.arch,
    }),
  });
  switch (loaded.kind) {
    case "print":
      process.stdout.write(loaded.text);
      break;
    case "usage":
      process.stderr.write(`${loaded.text}\n`);
      process.exitCode = 2;
      break;
    case "refused": {
      const { createNodeEnv } = await import("./platform/env.js");
      const { logger } = createNodeEnv();
      for (const note of loaded.notes) logger.log(note.level, note.message, note.fields);
      logger.log("error", "failed to verify flags", { error: loaded.error });
      process.exitCode = 1;
      break;
    }
    case "run": {
      const { createNodeEnv } = await import("./platform/env.js");
      const { log, memoryLimitBytes } = loaded.config;
      let env: NodeEnv;
      try {
        env = createNodeEnv({ logLevel: log.level, log, memoryLimitBytes });
      } catch (error) {
        createNodeEnv().logger.log("fatal", "failed to open the log", { error, "log-outputs": log.outputs });
        process.exitCode = 1;
        break;
      }
      logStrays(env);
      env.logger.log("info", "starting an etcd server", {
        ...programFields(),
        ...loaded.settings,
        ...startFields(loaded.config),
      });
      for (const note of loaded.notes) env.logger.log(note.level, note.message, note.fields);
      await run(loaded.config, env);
      break;
    }
  }
}

function programFields(): Readonly<Record<string, unknown>> {
  return {
    "etcd-version": serverVersion,
    "etcd-ts-version": build.version,
    "git-sha": build.commit,
    "node-version": process.version,
    nice: getPriority(),
    "go-os": process.platform,
    "go-arch": process.arch === "x64" ? "amd64" : process.arch,
  };
}

/** The log's stream must hold only log lines, but Node writes warnings and uncaught exceptions to standard error. */
function logStrays({ logger, process: port }: Pick<Env, "logger" | "process">): void {
  process.removeAllListeners("warning");
  process.on("warning", ({ name, message }) => logger.log("warn", "a warning of Node.js", { name, error: message }));
  process.on("uncaughtException", (error: unknown) => {
    const fields = error instanceof Error ? { error: error.message, stack: error.stack } : { error: String(error) };
    logger.log("fatal", "an exception was not caught", fields);
    port.exit(1);
  });
}

async function run(config: MemberConfig, env: NodeEnv): Promise<void> {
  let etcd: Etcd | undefined;
  let stopping = false;
  const stop = (signal: "SIGTERM" | "SIGINT"): void => {
    if (stopping) return;
    stopping = true;
    env.logger.log("info", "received signal; shutting down", { signal });
    // What a member has promised before it is ready is on its disk.
    if (etcd === undefined) return endBySignal(signal);
    etcd.close().then(
      () => endBySignal(signal),
      (error: unknown) => {
        env.logger.log("error", "failed to stop cleanly", { error: String(error) });
        env.process.exit(1);
      },
    );
  };
  // Before the start, which may wait for others for ever: as PID 1 nothing else would end it.
  env.process.onSignal("SIGTERM", () => stop("SIGTERM"));
  env.process.onSignal("SIGINT", () => stop("SIGINT"));
  try {
    const { startMember } = await import("./embed/embed.js");
    const { limitGarbage, v8Heap } = await import("./platform/memory/garbage-limit.js");
    const { controlHeapGrowth } = await import("./platform/memory/heap-growth.js");
    const memoryBytes = config.memoryLimitBytes || memoryLimits().totalBytes;
    const heap = v8Heap();
    controlHeapGrowth(heap, memoryBytes);
    limitGarbage(heap, memoryBytes);
    env.disk.calls = blockingCalls;
    const onOpened = (): void => {
      env.disk.calls = offLoopCalls;
      // Nothing in this program fills Node's pool so soon, and a thread that starts would take CPU time from the start.
      setTimeout(() => void fileThreads.retain(), fileThreadsDelayMs).unref();
    };
    etcd = await startMember(config, { hasLoggedStart: true, env, onOpened, hasFileThreads: true });
    if (process.env["NOTIFY_SOCKET"]) {
      const { notifyReady } = await import("./platform/process/service-manager.js");
      await notifyReady(process.env["NOTIFY_SOCKET"], env.logger);
    }
    // A program that reads the log may give it a terminal, but says nothing of its kind.
    const isRead = process.env["TERM"] === undefined || config.log.outputs.includes("stdout");
    if (isatty(1) && !isRead) printText("stdout", welcome(config));
  } catch (error) {
    env.logger.log("fatal", "failed to start etcd", { error: error instanceof Error ? error.message : String(error) });
    env.process.exit(1);
  }
}

function welcome(config: MemberConfig): string {
  const urls = config.listenClientUrls.map((url) => url.text).join(", ");
  const endpoint = config.advertiseClientUrls[0]?.text ?? "http://localhost:2379";
  return `
etcd-ts ${formatBuild(build)} is ready: clients at ${urls}, data in ${config.memory ? "memory only" : config.dataDir}

  try   bin/etcdctl --endpoints=${endpoint} put greeting hello
        bin/etcdctl --endpoints=${endpoint} get greeting
        curl ${endpoint}/version
  stop  Ctrl-C

`;
}

void main();
