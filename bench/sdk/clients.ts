/** The clients that a Node program may choose between, each used as its own documentation shows. */

import { join } from "node:path";
import { EtcdClient } from "@etcd-ts/client";
import {
  type ClientDuplexStream,
  credentials,
  type GrpcObject,
  loadPackageDefinition,
  type ServiceClientConstructor,
  type ServiceError,
} from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { Etcd3, type Watcher } from "etcd3";
import { repository } from "../../harness/repository.js";

/** What is measured of each. */
export interface SdkClient {
  get(key: string): Promise<string | undefined>;
  /** Tells of every put below `prefix` from `revision` on, once for each of `watches`. */
  watch(prefix: string, revision: number, watches: number, onEvent: () => void): void;
  /** Resolves when the server has registered a watch for each key. */
  createWatchers(keys: readonly string[]): Promise<void>;
  close(): Promise<void> | void;
}

export function openOurs(endpoint: string): SdkClient {
  const client = new EtcdClient({ endpoints: [endpoint] });
  return {
    get: (key) => client.kv.getText(key),
    watch: (prefix, startRevision, watches, onEvent) => {
      const follow = async (): Promise<void> => {
        for await (const _ of client.watch(prefix, { prefix: true, startRevision }).events()) onEvent();
      };
      // They end with the client.
      for (let i = 0; i < watches; i++) follow().catch(() => {});
    },
    createWatchers: async (keys) => void (await Promise.all(keys.map((key) => client.watch(key).created))),
    close: () => client.close(),
  };
}

export function openEtcd3(endpoint: string): SdkClient {
  const client = new Etcd3({ hosts: `http://${endpoint}` });
  const watchers: Watcher[] = [];
  return {
    get: async (key) => (await client.get(key).string()) ?? undefined,
    watch: (prefix, revision, watches, onEvent) => {
      for (let i = 0; i < watches; i++)
        watchers.push(client.watch().prefix(prefix).startRevision(String(revision)).watcher().on("put", onEvent));
    },
    createWatchers: async (keys) => {
      watchers.push(...(await Promise.all(keys.map((key) => client.watch().key(key).create()))));
    },
    close: async () => {
      // They would go on trying to connect after the client's `close`.
      await Promise.all(watchers.map((watcher) => watcher.cancel()));
      client.close();
    },
  };
}

interface RangeReply {
  readonly kvs: readonly { readonly value: Buffer }[];
}

interface WatchReply {
  readonly created: boolean;
  readonly events: readonly object[];
}

type Responded = (error: ServiceError | null, response: RangeReply) => void;

/** `@grpc/grpc-js` with the messages of `@grpc/proto-loader`. */
export function openGrpcJs(endpoint: string): SdkClient {
  const definition = loadSync("etcdserverpb/rpc.proto", {
    includeDirs: [join(repository, "proto")],
    keepCase: true,
    defaults: true,
  });
  const services = loadPackageDefinition(definition)["etcdserverpb"] as GrpcObject;
  const open = (name: string): InstanceType<ServiceClientConstructor> =>
    new (services[name] as ServiceClientConstructor)(endpoint, credentials.createInsecure());
  const [kv, watch] = [open("KV"), open("Watch")];
  const range = kv["Range"]?.bind(kv) as (request: object, responded: Responded) => void;
  const openWatch = watch["Watch"]?.bind(watch) as () => ClientDuplexStream<object, WatchReply>;
  const streams: ClientDuplexStream<object, WatchReply>[] = [];
  const watchAll = (requests: readonly object[], onResponse: (response: WatchReply) => void): void => {
    const stream = openWatch();
    streams.push(stream);
    stream.on("data", onResponse);
    // It is cancelled at the end.
    stream.on("error", () => {});
    for (const request of requests) stream.write({ create_request: request });
  };
  return {
    get: (key) =>
      new Promise((resolve, reject) => {
        range({ key: Buffer.from(key) }, (error, response) =>
          error === null ? resolve(response.kvs[0]?.value.toString()) : reject(error),
        );
      }),
    watch: (prefix, revision, watches, onEvent) => {
      const rangeEnd = Buffer.from(prefix);
      rangeEnd[rangeEnd.length - 1] = (rangeEnd.at(-1) ?? 0) + 1;
      const request = { key: Buffer.from(prefix), range_end: rangeEnd, start_revision: revision };
      watchAll(Array(watches).fill(request), ({ events }) => events.forEach(onEvent));
    },
    createWatchers: (keys) =>
      new Promise((resolve) => {
        let waiting = keys.length;
        const requests = keys.map((key) => ({ key: Buffer.from(key) }));
        watchAll(requests, ({ created }) => {
          if (created && --waiting === 0) resolve();
        });
      }),
    close: () => {
      // They would go on after their client's `close`, beside whoever is measured next.
      for (const stream of streams) stream.cancel();
      kv.close();
      watch.close();
    },
  };
}
