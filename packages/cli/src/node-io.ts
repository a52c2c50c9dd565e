/** The process as etcdctl's commands see it. */

import { type ChildProcess, spawn } from "node:child_process";
import { writeSync } from "node:fs";
import { createInterface } from "node:readline";
import { Writable } from "node:stream";
import { isatty } from "node:tty";
import type { Io, ProgramFailure } from "./command.js";
import { ExitError, fileErrorText } from "./exit.js";
import { signalListenerCount } from "./first-process.js";
import { quote } from "./go-text.js";
import { escapeControls } from "./printable.js";
import { stopProcessTree } from "./process-tree.js";
import { withoutSecrets } from "./secrets.js";
import { openOutput } from "./streams.js";

export function nodeIo(): Io {
  let lines: AsyncIterableIterator<string> | undefined;
  // One reader for all who read lines: what it has read ahead would be lost with it.
  const inputLines = (): AsyncIterableIterator<string> => {
    lines ??= createInterface({ input: process.stdin, terminal: false })[Symbol.asyncIterator]();
    return lines;
  };
  return {
    environment: process.env,
    out: (text) => writeAll(1, text),
    error: (text) => writeAll(2, escapeControls(withoutSecrets(text))),
    get terminal() {
      const { stderr } = process;
      return stderr.isTTY === true
        ? { columns: stderr.columns || 80, write: (text: string) => writeAll(2, text) }
        : undefined;
    },
    get outputColumns() {
      // Opening `process.stdout` would make a pipe non-blocking.
      return isatty(1) ? process.stdout.columns || 80 : undefined;
    },
    readInput,
    openOutput,
    lines: inputLines,
    readPassword: async (prompt, promptOn) => {
      const fd = promptOn === "error" ? 2 : 1;
      writeAll(fd, prompt);
      try {
        if (process.stdin.isTTY === true) return await readHidden();
        const line = await inputLines().next();
        return line.done === true ? "" : line.value.trim();
      } finally {
        writeAll(fd, "\n");
      }
    },
    interruption,
    execute,
  };
}

async function readInput(bytesMax = Number.POSITIVE_INFINITY): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
    chunks.push(chunk);
    length += chunk.length;
    if (length > bytesMax) break;
  }
  return Buffer.concat(chunks);
}

/** What a shell reports of a program that SIGPIPE has ended, as it ends Go's tools. */
const brokenPipeCode = 141;

/** Synchronously, so that nothing is lost when the process exits. */
function writeAll(fd: number, text: string | Uint8Array): void {
  const bytes = typeof text === "string" ? Buffer.from(text) : text;
  for (let at = 0; at < bytes.length;) {
    try {
      at += writeSync(fd, bytes, at);
    } catch (error) {
      // A full pipe: the reader is slow. A closed one ends the command, perhaps before it has done its work.
      const code = error instanceof Error && "code" in error ? error.code : undefined;
      if (code === "EPIPE") process.exit(brokenPipeCode);
      if (code !== "EAGAIN") throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
    }
  }
}

/** A line from the terminal, which does not show it. */
async function readHidden(): Promise<string> {
  const silent = new Writable({ write: (_chunk, _encoding, done) => done() });
  const reader = createInterface({ input: process.stdin, output: silent, terminal: true });
  try {
    return await new Promise<string>((resolve, reject) => {
      reader.question("", resolve);
      // Raw input has no signals: readline reads Ctrl-C itself.
      reader.once("SIGINT", () => reject(new ExitError(interruptedCode, "")));
      reader.once("close", () => resolve(""));
    });
  } finally {
    reader.close();
  }
}

/** What a shell says of a program that SIGINT has ended. */
const interruptedCode = 130;

function interruption(): AbortSignal {
  const controller = new AbortController();
  // In the words of Go's client.
  const reason = new Error("context canceled");
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => controller.abort(reason));
  return controller.signal;
}

const fatalSignals = ["SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM"] as const;

/** A program that `stop` can end depends on this process, so a signal that ends this process stops the program first. */
async function execute(
  [program = "", ...args]: readonly string[],
  environment: Readonly<Record<string, string>>,
  stop?: AbortSignal,
  descriptors: readonly number[] = [],
): Promise<ProgramFailure | undefined> {
  let stopping: Promise<void> | undefined;
  let fatalSignal: NodeJS.Signals | undefined;
  const length = Math.max(2, ...descriptors) + 1;
  const stdio = Array.from({ length }, (_, fd) => (fd <= 2 || descriptors.includes(fd) ? fd : "ignore"));
  const child = spawn(program, args, { stdio, env: { ...process.env, ...environment } });
  const onStop = (): void => {
    stopping ??= stopProcessTree(child, environment);
  };
  const onSignal = (signal: NodeJS.Signals): void => {
    if (signalListenerCount(signal) > 1) return;
    fatalSignal ??= signal;
    onStop();
  };
  // It runs first, because a listener for a single signal is no longer counted once it has run.
  if (stop !== undefined) for (const signal of fatalSignals) process.prependListener(signal, onSignal);
  stop?.addEventListener("abort", onStop);
  const failure = await endOf(child, program);
  stop?.removeEventListener("abort", onStop);
  await stopping;
  for (const signal of fatalSignals) process.off(signal, onSignal);
  if (fatalSignal !== undefined) process.kill(process.pid, fatalSignal);
  return failure;
}

function endOf(child: ChildProcess, program: string): Promise<ProgramFailure | undefined> {
  return new Promise((resolve) => {
    child.once("error", (error) => resolve({ exitCode: 1, text: startFailure(program, error) }));
    child.once("close", (code, signal) => {
      if (code === 0) resolve(undefined);
      else if (code !== null) resolve({ exitCode: code, text: `exit status ${code}` });
      else resolve({ exitCode: signalExitCode, text: `signal: ${signalNames[signal ?? ""] ?? signal}` });
    });
  });
}

function startFailure(program: string, error: Error): string {
  if (program.includes("/")) return fileErrorText(error, program).replace(/^open /, "fork/exec ");
  return `exec: ${quote(program)}: executable file not found in $PATH`;
}

const signalExitCode = 255;

const signalNames: Readonly<Record<string, string>> = {
  SIGABRT: "aborted",
  SIGALRM: "alarm clock",
  SIGBUS: "bus error",
  SIGHUP: "hangup",
  SIGINT: "interrupt",
  SIGKILL: "killed",
  SIGPIPE: "broken pipe",
  SIGQUIT: "quit",
  SIGSEGV: "segmentation fault",
  SIGTERM: "terminated",
};
