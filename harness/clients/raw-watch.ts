/** A watch stream on a connection of its own, which keeps every response as it came. */

import { watch } from "@etcd-ts/api";
import type { WatchCreateRequestInit, WatchRequestInit, WatchResponse } from "@etcd-ts/api/etcdserverpb";
import { GrpcChannel } from "@etcd-ts/grpc";
import { until } from "../cluster/cluster.js";

export class RawWatch {
  readonly responses: (WatchResponse & { readonly sizeBytes: number })[] = [];
  readonly call: ReturnType<GrpcChannel["open"]>;
  progressRequests = 0;
  readonly #channel: GrpcChannel;
  #onResponse = (): void => {};
  #failure: string | undefined;

  /** `endpoint` is `host:port`. */
  constructor(endpoint: string) {
    const [host = "", port] = endpoint.split(":");
    this.#channel = new GrpcChannel({ target: { host, port: Number(port) } });
    const onMessage = (bytes: Uint8Array): void => {
      this.responses.push({ ...watch.watch.response.decode(bytes.slice()), sizeBytes: bytes.length });
      this.#onResponse();
    };
    const onEnd = ({ message }: { readonly message: string }): void => {
      this.#failure = message;
      this.#onResponse();
    };
    this.call = this.#channel.open(watch.watch.path, {}, { onMessage, onEnd });
  }

  /** The revisions of the responses to progress requests. */
  get progress(): number[] {
    const reports = this.responses.filter(({ watchId, created }) => watchId === -1n && !created);
    return reports.map(({ header }) => header?.revision ?? 0);
  }

  create(value: WatchCreateRequestInit): void {
    this.#send({ requestUnion: { kind: "createRequest", value } });
  }

  cancel(watchId: bigint): void {
    this.#send({ requestUnion: { kind: "cancelRequest", value: { watchId } } });
  }

  requestProgress(): void {
    this.progressRequests++;
    this.#send({ requestUnion: { kind: "progressRequest", value: {} } });
  }

  /** Resolves as soon as a response makes the condition true. */
  async when(holds: () => boolean): Promise<void> {
    while (!holds()) {
      if (this.#failure !== undefined) throw new Error(`the stream has ended: ${this.#failure}`);
      await new Promise<void>((resolve) => {
        this.#onResponse = resolve;
      });
    }
  }

  /** Waits until all watches have got everything up to the revision. There must be one, and none may start later. */
  async reach(revision: number): Promise<void> {
    await until(`progress to revision ${revision}`, 60_000, async () => {
      if ((this.progress.at(-1) ?? 0) >= revision) return true;
      this.requestProgress();
      return undefined;
    });
  }

  close(): void {
    this.#channel.close();
  }

  #send(request: WatchRequestInit): void {
    const codec = watch.watch.request;
    this.call.send(codec.size(request), (target, offset) => void codec.encode(request, target, offset));
  }
}
