/** The S3 bucket of a run: objects that are stored whole or not at all, and requests that take time and may fail. */

import type { ObjectStore } from "@etcd-ts/backup";
import type { Env } from "@etcd-ts/server/internal";
import type { Load } from "./loader.js";

export const bucketUrl = "s3://backups";

export interface BucketEvents {
  listed?(writer: Env): void;
  uploading?(name: string, writer: Env): void;
  stored(name: string, facts: { readonly isNew: boolean }): void;
  removed(name: string): void;
}

export class Bucket {
  readonly objects: Map<string, Buffer>;
  /** The objects that a neighbour has added. */
  readonly #foreignNames = new Set<string>();
  readonly #events: BucketEvents | undefined;
  /** `loses responses`: a request has its effect, and fails all the same. */
  fault: "is down" | "is slow" | "loses responses" | "refuses full backups" | undefined;

  constructor(events?: BucketEvents, objects: Map<string, Buffer> = new Map()) {
    this.#events = events;
    this.objects = objects;
  }

  /** Gives the bucket as it is now, without faults and without a neighbour's objects, which no backup may need. */
  copy(): Bucket {
    return new Bucket(undefined, new Map([...this.objects].filter(([name]) => !this.#foreignNames.has(name))));
  }

  /** Gives another cluster access to the same objects. */
  forNeighbour(): Bucket {
    const events: BucketEvents = {
      stored: (name, { isNew }) => void (isNew && this.#foreignNames.add(name)),
      removed: (name) => void (this.#foreignNames.delete(name) || this.#events?.removed(name)),
    };
    return new Bucket(events, this.objects);
  }

  removeNeighbour(): void {
    for (const name of this.#foreignNames) this.objects.delete(name);
    this.#foreignNames.clear();
  }

  /** The module `s3-store` of a process. */
  module(env: Env, load: () => Load, isReachable: () => boolean = () => true): object {
    const { clock, random } = env;
    const request = async <T>(signal: Parameters<ObjectStore["list"]>[0], effect: () => T): Promise<T> => {
      await new Promise<void>((resolve) =>
        clock.setTimer(random.integer(this.fault === "is slow" ? 3000 : 20), resolve),
      );
      if (signal?.aborted === true) throw signal.reason;
      if (this.fault === "is down" || !isReachable()) throw failure();
      const result = effect();
      if (this.fault === "loses responses" && random.integer(2) === 0) throw failure();
      return result;
    };
    const failure = (): Error => new (load()("backup").BackupError)(`${bucketUrl}: service unavailable`);
    const { objects } = this;
    const store: ObjectStore = {
      location: bucketUrl,
      list: (signal) =>
        request(signal, () => {
          this.#events?.listed?.(env);
          return [...objects.keys()].sort().map((name) => ({ name, sizeBytes: objects.get(name)?.length ?? 0 }));
        }),
      async *get(name, signal) {
        const bytes = await request(signal, () => objects.get(name));
        if (bytes === undefined) throw new (load()("backup").MissingObjectError)(`${bucketUrl}/${name} is missing`);
        yield bytes;
      },
      put: async (name, content, signal) => {
        this.#events?.uploading?.(name, env);
        const pieces: Uint8Array[] = [];
        for await (const piece of content) pieces.push(Uint8Array.from(piece));
        const bytes = Buffer.concat(pieces);
        return request(signal, () => {
          if (this.fault === "refuses full backups" && isFullBackup(name)) throw failure();
          const isNew = !objects.has(name);
          objects.set(name, bytes);
          this.#foreignNames.delete(name);
          this.#events?.stored(name, { isNew });
          return bytes.length;
        });
      },
      remove: (name, signal) =>
        request(signal, () => {
          if (objects.delete(name)) this.#events?.removed(name);
        }),
      close: () => {},
    };
    function S3Store(): ObjectStore {
      return store;
    }
    return { S3Store };
  }
}

export function isFullBackup(name: string): boolean {
  return /-full-.*\.db\b/.test(name);
}
