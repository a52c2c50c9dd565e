/**
 * A child process that makes file-system calls for this one. A thread would not do: a call that hangs in the kernel cannot
 * be cancelled, and Node waits for all its threads before it exits.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { basename } from "node:path";
import { BackupError } from "./error.js";

/** A function of `node:fs/promises`, or with `fd` a method of that file's handle. `read` takes a length and an offset. */
export interface FileCall {
  readonly name: string;
  readonly args: readonly unknown[];
  readonly fd?: number;
}

interface Response {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: NodeJS.ErrnoException;
}

const threadCount = 16;
/** A process whose threads have all hung for this long is replaced, with the calls that wait. The mount may be a new one. */
const silenceMsMax = 300_000;

const program = `
  const fs = require("node:fs");
  // Its name, the first 15 bytes, must not make "pgrep etcd" find it beside the member.
  process.title = "backup-files-of-etcd";
  // A signal to the whole group must leave the member time for its last backup.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => {});
  process.on("disconnect", () => process.kill(process.pid, "SIGKILL"));
  // LMDB lets children inherit its file, whose space would stay in use after a defragmentation.
  for (const fd of fs.existsSync("/dev/fd") ? fs.readdirSync("/dev/fd").map(Number) : []) {
    try {
      if (fs.fstatSync(fd).isFile()) fs.closeSync(fd);
    } catch {
      // The listing includes its own descriptor, which is closed by now. Any other failure only leaves a file open, and
      // must not prevent backups.
    }
  }
  const files = new Map();
  async function call({ name, args, fd }) {
    const target = fd === undefined ? fs.promises : files.get(fd);
    if (name === "close") files.delete(fd);
    if (name === "read") {
      const { buffer, bytesRead } = await target.read(new Uint8Array(args[0]), 0, ...args);
      return buffer.subarray(0, bytesRead);
    }
    const result = await target[name](...args);
    if (name !== "open") return result;
    files.set(result.fd, result);
    return result.fd;
  }
  process.on("message", ({ id, ...request }) => {
    call(request).then(
      (result) => process.send({ id, result }),
      (error) => process.send({ id, error: { ...error, message: error.message } }),
    );
  });
`;

export class FileProcess {
  readonly #child: ChildProcess;
  readonly #directory: string;
  readonly #pending = new Map<number, (response: Response) => void>();
  #nextId = 0;
  #progressMs = 0;
  #isStopping = false;
  #hasEnded = false;

  private constructor(child: ChildProcess, directory: string) {
    this.#child = child;
    this.#directory = directory;
    child.on("message", (response: Response) => this.#settle(response));
    child.once("exit", () => {
      this.#hasEnded = true;
      const error = new Error(`the process that accesses ${directory} has ended`);
      for (const id of this.#pending.keys()) this.#settle({ id, error });
    });
  }

  /** Returns undefined where no process can be started. `directory` is for messages. */
  static start(directory: string): FileProcess | undefined {
    // An application that has Node built in would start itself again.
    if (!/^node(js)?[-\d.]*(\.exe)?$/i.test(basename(process.execPath))) return undefined;
    try {
      const child = spawn(process.execPath, ["--max-semi-space-size=1", "--eval", program], {
        env: {
          ...process.env,
          NODE_OPTIONS: "",
          NODE_EXTRA_CA_CERTS: undefined,
          UV_THREADPOOL_SIZE: String(threadCount),
        },
        stdio: ["ignore", "ignore", "ignore", "ipc"],
        serialization: "advanced",
        windowsHide: true,
      });
      // A failed start shows in the pid, and a message is lost only when the process ends.
      child.on("error", () => {});
      return child.pid === undefined ? undefined : new FileProcess(child, directory);
    } catch {
      return undefined;
    }
  }

  /** Whether it takes no more calls, and has none that hang. */
  get isOver(): boolean {
    return this.#hasEnded || (this.#isStopping && this.#pending.size === 0);
  }

  /** Rejects with a copy of the system's error. A result has no methods. */
  call<Result>(request: FileCall): Promise<Result> {
    if (this.#pending.size < threadCount) this.#progressMs = performance.now();
    if (performance.now() - this.#progressMs > silenceMsMax) this.#child.kill("SIGKILL");
    if (this.#hasEnded || this.#isStopping || this.#child.killed)
      return Promise.reject(new BackupError(`${this.#directory} does not respond`));
    return new Promise((resolve, reject) => {
      const id = this.#nextId++;
      this.#child.send({ id, ...request });
      this.#pending.set(id, ({ result, error }) => {
        if (error === undefined) resolve(result as Result);
        else reject(Object.assign(new Error(error.message), error));
      });
    });
  }

  /** The process ends after its last call, or with this one, which it no longer keeps alive. */
  stop(): void {
    this.#isStopping = true;
    this.#child.unref();
    this.#child.channel?.unref();
    if (this.isOver) this.#child.kill("SIGKILL");
  }

  #settle(response: Response): void {
    this.#progressMs = performance.now();
    this.#pending.get(response.id)?.(response);
    this.#pending.delete(response.id);
    if (this.isOver) this.#child.kill("SIGKILL");
  }
}
