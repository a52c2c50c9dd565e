/** What an argument names in place of a file: `-`, an inherited descriptor such as `/dev/stdout`, a named pipe or a device. */

import {
  closeSync,
  createReadStream,
  createWriteStream,
  fstatSync,
  fsyncSync,
  lstatSync,
  open,
  readdirSync,
  readlinkSync,
  statSync,
} from "node:fs";
import { Socket } from "node:net";
import { isatty } from "node:tty";
import { promisify } from "node:util";
import type { OutputStream } from "./command.js";
import { badArguments, fileErrorText, textOf } from "./exit.js";

/** The number of the descriptor that a path stands for, as the one that a shell gives for `<(command)`. */
export function descriptorOf(path: string): number | undefined {
  const standard = ["/dev/stdin", "/dev/stdout", "/dev/stderr"].indexOf(path);
  const number = /^\/(?:dev|proc\/self)\/fd\/(\d{1,6})$/.exec(path)?.[1];
  return standard >= 0 ? standard : number === undefined ? undefined : Number(number);
}

/** For binary data. Undefined if `path` is that of a file, which need not exist. Rejects for a terminal. */
export async function openOutput(path: string): Promise<OutputStream | undefined> {
  const inherited = path === "-" ? 1 : descriptorOf(path);
  if (inherited === undefined && !isSpecialFile(path)) return undefined;
  const name = inherited === 1 ? "standard output" : path;
  const { fd, isPipe, isFile } = await openDescriptor(path, inherited, "w");
  if (isatty(fd)) throw badArguments(`${name} is a terminal; redirect it, or name a file`);
  const stream = isPipe ? new Socket({ fd, readable: false }) : createWriteStream(path, { fd, autoClose: false });
  // The callback of the write gets the same error.
  stream.on("error", () => {});
  const failure = (error: NodeJS.ErrnoException): Error =>
    new Error(`write ${name}: ${error.code === "EPIPE" ? "broken pipe" : textOf(error)}`);
  return {
    name,
    write: (bytes) =>
      new Promise((resolve, reject) => stream.write(bytes, (error) => (error ? reject(failure(error)) : resolve()))),
    end: () => {
      if (isFile) fsyncSync(fd);
      if (isPipe) stream.destroy();
      else if (inherited === undefined) closeSync(fd);
    },
  };
}

export interface InputStream {
  /** As messages call it. */
  readonly name: string;
  readonly chunks: AsyncIterable<Buffer>;
}

/** For binary data. Undefined if `path` leads to a file, to a directory or to nothing. Rejects for a terminal. */
export async function openInput(path: string): Promise<InputStream | undefined> {
  if (path !== "-" && !isSpecialFile(path)) return undefined;
  const inherited = path === "-" ? 0 : descriptorOf(path);
  const name = inherited === 0 ? "standard input" : path;
  const { fd, isPipe } = await openDescriptor(path, inherited, "r");
  if (isatty(fd)) throw badArguments(`${name} is a terminal; redirect it, or name a file`);
  const autoClose = inherited === undefined;
  return { name, chunks: isPipe ? new Socket({ fd, writable: false }) : createReadStream(path, { fd, autoClose }) };
}

function isSpecialFile(path: string): boolean {
  try {
    const stats = statSync(path);
    return !stats.isFile() && !stats.isDirectory();
  } catch {
    // The caller reports that when it opens the file.
    return false;
  }
}

interface Descriptor {
  readonly fd: number;
  /** It is used through a `Socket`: a file stream fails if the pipe is non-blocking, and delays an exit if it is not. */
  readonly isPipe: boolean;
  readonly isFile: boolean;
}

/** An inherited descriptor is not opened again, which would fail for a socket and would truncate a file. */
async function openDescriptor(path: string, inherited: number | undefined, flags: "r" | "w"): Promise<Descriptor> {
  try {
    const fd = inherited ?? (await promisify(open)(path, flags));
    const stats = fstatSync(fd);
    if (inherited !== undefined && isNodesOwn(fd)) throw Object.assign(new Error("not inherited"), { code: "EBADF" });
    return { fd, isPipe: stats.isFIFO() || stats.isSocket(), isFile: stats.isFile() };
  } catch (error) {
    const isClosed = (error as NodeJS.ErrnoException).code === "EBADF";
    throw new Error(isClosed ? `open ${path}: bad file descriptor` : fileErrorText(error, path));
  }
}

/**
 * A number that the shell has not passed may be one that Node has opened for itself: an event descriptor, or a pipe of which it
 * has both ends. The mode of a descriptor's link tells the ends apart. Source: proc_pid_fd(5).
 */
function isNodesOwn(fd: number): boolean {
  const linkOf = (number: number | string): { readonly target: string; readonly mode: number } | undefined => {
    const path = `/proc/self/fd/${number}`;
    const stats = lstatSync(path, { throwIfNoEntry: false });
    return stats && { target: readlinkSync(path), mode: stats.mode };
  };
  const own = fd > 2 ? linkOf(fd) : undefined;
  if (own?.target.startsWith("pipe:") !== true) return own?.target.startsWith("anon_inode:") === true;
  return readdirSync("/proc/self/fd")
    .map(linkOf)
    .some((other) => other?.target === own.target && other.mode !== own.mode);
}
