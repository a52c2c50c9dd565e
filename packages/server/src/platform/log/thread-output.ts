/** An output with a thread of its own (log.worker.ts), so that a call that hangs holds up nothing else. */

import { MessageChannel, type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import { workerFile } from "../bundled-file.js";
import { hasRoomForThread } from "../lmdb/lmdb-map-size.js";
import { startWorker } from "../start-worker.js";
import { type LogThread, logThreads, startMsMax, waitUntil } from "./exit.js";
import type { Batch, Output } from "./output.js";
import { openTarget, type Refusal, type Target, type ThreadData, type ThreadReport } from "./target.js";

const openMsMax = 2000;

export class ThreadOutput implements Output, LogThread {
  readonly #target: Target;
  readonly #batches = new Map<number, Batch>();
  #nextId = 0;
  #port: MessagePort | undefined;
  #state: "starting" | "opening" | "open" | "closed" = "starting";
  #isClosing = false;
  #refusal: Refusal | undefined;
  /** Takes over when there is no thread, as in an application that has bundled this module without its program. */
  #local: Output | undefined;

  constructor(target: Target) {
    this.#target = target;
    try {
      this.#start();
    } catch {
      this.#continueLocally();
    }
  }

  /** Throws when the path is wrong. A mount that does not respond in time is given the benefit of the doubt. */
  waitUntilOpen(): void {
    waitUntil(() => !this.isStarting(), startMsMax);
    waitUntil(() => this.#polledState() !== "opening", openMsMax);
    if (this.#refusal === undefined) return;
    this.close();
    throw Object.assign(new Error(this.#refusal.message), { code: this.#refusal.code });
  }

  send(batch: Batch): void {
    if (this.#isClosing) return batch.done({ writtenBytes: 0 });
    if (this.#local !== undefined) return this.#local.send(batch);
    this.#batches.set(this.#nextId, batch);
    this.#port?.postMessage({ id: this.#nextId++, bytes: batch.bytes });
  }

  poll(): void {
    if (!this.#isClosing) this.#local?.poll();
    while (this.#port !== undefined) {
      const received = receiveMessageOnPort(this.#port);
      if (received === undefined) return;
      this.#receive(received.message as ThreadReport);
    }
  }

  close(): void {
    if (this.#isClosing) return;
    this.#isClosing = true;
    this.#local?.close();
    this.#port?.postMessage("close");
  }

  isStarting(): boolean {
    return this.#polledState() === "starting";
  }

  isWorking(): boolean {
    return ["opening", "open"].includes(this.#polledState());
  }

  #polledState(): string {
    this.poll();
    return this.#state;
  }

  #start(): void {
    const file = workerFile("log");
    if (file === undefined || !hasRoomForThread()) return this.#continueLocally();
    const { port1, port2 } = new MessageChannel();
    const worker = startWorker(file, {
      workerData: { target: this.#target, port: port2 } satisfies ThreadData,
      transferList: [port2],
      resourceLimits: { maxYoungGenerationSizeMb: 2 },
    });
    this.#port = port1;
    port1.on("message", (report: ThreadReport) => this.#receive(report)).unref();
    worker.on("error", () => this.#continueLocally());
    worker.on("exit", () => logThreads.delete(this)).unref();
    logThreads.add(this);
  }

  #receive(report: ThreadReport): void {
    if (report.kind === "open") this.#refusal = report.refusal;
    if (report.kind === "done") {
      this.#batches.get(report.id)?.done(report);
      this.#batches.delete(report.id);
    } else this.#state = report.kind;
  }

  #continueLocally(): void {
    this.poll();
    this.#state = "closed";
    if (this.#isClosing) return;
    const { output, refusal } = openTarget(this.#target);
    this.#local = output;
    this.#refusal = refusal;
    for (const batch of this.#batches.values()) output.send(batch);
    this.#batches.clear();
  }
}
