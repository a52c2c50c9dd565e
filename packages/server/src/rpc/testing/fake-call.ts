import { concatBytes } from "@etcd-ts/api";
import type { MessageWriter, MetadataEntries, ServerCall, Status } from "@etcd-ts/grpc";
import { nobody } from "../../auth/authentication.js";
import type { LogFields, Logger } from "../../env.js";
import type { Caller } from "../../member/request-context.js";
import { Context } from "../context.js";

/** A call without a transport: it keeps what is answered. */
export class FakeCall implements ServerCall {
  readonly path: string = "/test/Call";
  readonly metadata: MetadataEntries;
  readonly peer: ServerCall["peer"] = { address: "127.0.0.1:1", tls: false, commonName: undefined };
  readonly timeoutMs: undefined = undefined;
  readonly arrivedMs: number = 0;
  readonly unsentBytes: number = 0;
  readonly responses: Uint8Array[] = [];
  status: Status | undefined;
  #cancelled: (status: Status) => void = () => {};

  constructor(metadata: Readonly<Record<string, string>> = {}) {
    this.metadata = Object.entries(metadata);
  }

  get ended(): boolean {
    return this.status !== undefined;
  }

  header(name: string): string | undefined {
    const value = this.metadata.find(([known]) => known === name)?.[1];
    return typeof value === "string" ? value : undefined;
  }

  send(sizeBytes: number, write: MessageWriter): boolean {
    const message = new Uint8Array(sizeBytes);
    write(message, 0);
    return this.sendPieces([message]);
  }

  sendPieces(pieces: readonly Uint8Array[]): boolean {
    if (!this.ended) this.responses.push(concatBytes(pieces));
    return true;
  }

  respond(sizeBytes: number, write: MessageWriter): void {
    this.send(sizeBytes, write);
    this.end({ code: 0, message: "" });
  }

  respondPieces(pieces: readonly Uint8Array[]): void {
    this.sendPieces(pieces);
    this.end({ code: 0, message: "" });
  }

  end(status: Status): void {
    this.status ??= status;
  }

  /** The client gives up. */
  cancel(): void {
    const status: Status = { code: 1, message: "" };
    if (this.ended) return;
    this.status = status;
    this.#cancelled(status);
  }

  onCancel(callback: (status: Status) => void): void {
    this.#cancelled = callback;
  }

  pauseReceiving(): void {}
  resumeReceiving(): void {}
  onDrain(): void {}
}

/** A log that a test reads. */
export class LogLines implements Logger {
  readonly lines: { readonly level: string; readonly message: string; readonly fields: LogFields | undefined }[] = [];

  log(level: string, message: string, fields?: LogFields): void {
    this.lines.push({ level, message, fields });
  }
}

export function contextOf(call: ServerCall, caller: Caller = nobody, logger: Logger = new LogLines()): Context {
  return new Context(call, { authentication: { permissions: 0, callerOf: () => caller }, logger });
}
