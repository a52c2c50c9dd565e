/** The S3 bucket of a run: objects that are stored whole or not at all, and requests that take time and may fail. */

import type { ObjectStore } from "@etcd-ts/backup";
import type { Env } from "@etcd-ts/server/internal";
import type { Load } from "./loader.js";

export const bucketUrl = "s3://backups";

export interface BucketEvents {
  stored(name: string): void;
  removed(name: string): void;
}

export class Bucket {
  readonly objects: Map<string, Buffer>;
  readonly #events: BucketEvents | undefined;
  /** `loses responses`: a request has its effect, and fails all the same. */
  fault: "is down" | "is slow" | "loses responses" | "refuses full backups" | undefined;

  constructor(events?: BucketEvents, objects: Iterable<[string, Buffer]> = []) {
    this.#events = events;
    this.objects = new Map(objects);
  }

  /** As it is now, without faults. */
  copy(): Bucket {
    return new Bucket(undefined, this.objects);
  }

  /** The module `s3-store` of a process. */
  module({ clock, random }: Env, load: () => Load, isReachable: () => boolean = () => true): object {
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
        request(signal, () =>
          [...objects.keys()].sort().map((name) => ({ name, sizeBytes: objects.get(name)?.length ?? 0 })),
        ),
      async *get(name, signal) {
        const bytes = await request(signal, () => objects.get(name));
        if (bytes === undefined) throw new (load()("backup").MissingObjectError)(`${bucketUrl}/${name} is missing`);
        yield bytes;
      },
      put: async (name, content, signal) => {
        const pieces: Uint8Array[] = [];
        for await (const piece of content) pieces.push(Uint8Array.from(piece));
        const bytes = Buffer.concat(pieces);
        return request(signal, () => {
          if (this.fault === "refuses full backups" && isFullBackup(name)) throw failure();
          objects.set(name, bytes);
          this.#events?.stored(name);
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
