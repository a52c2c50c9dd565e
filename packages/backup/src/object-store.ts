/** Where backups are kept: a flat set of named objects, each of which is stored whole or not at all. */

import { createHash } from "node:crypto";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import type { CancelSignal } from "@etcd-ts/client";
import { BackupError } from "./error.js";

export type Signal = CancelSignal | undefined;

export interface StoredObject {
  readonly name: string;
  readonly sizeBytes: number;
}

/** Every method rejects with `BackupError` or as Node's file system does, and with the reason of the signal. */
export interface ObjectStore {
  /** The path or URL for messages, without options. */
  readonly location: string;
  /** It is set when the objects are files that can be read in place. */
  readonly directory?: string | undefined;
  /** Lists the objects in the order of their names. */
  list(signal?: CancelSignal): Promise<readonly StoredObject[]>;
  /** Throws `MissingObjectError` when there is no such object. */
  get(name: string, signal?: CancelSignal): AsyncIterable<Uint8Array>;
  /** The object is durable when the promise resolves. Returns its size. */
  put(name: string, content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>, signal?: CancelSignal): Promise<number>;
  /** An object that is not there is no error. */
  remove(name: string, signal?: CancelSignal): Promise<void>;
  close(): void;
}

export class MissingObjectError extends BackupError {}

export interface S3Address {
  readonly kind: "s3";
  readonly bucket: string;
  /** The prefix is empty or ends with a slash. */
  readonly prefix: string;
  readonly endpoint: string | undefined;
  readonly region: string | undefined;
  /** The default is true if there is a custom endpoint. */
  readonly isPathStyle: boolean | undefined;
}

export type StoreAddress = S3Address | { readonly kind: "directory"; readonly path: string };

const s3Options: readonly string[] = ["endpoint", "region", "path-style"];

/** Parses a path, `file:///path` or `s3://bucket/prefix?options`. Errors do not repeat the URL, which may hold a secret. */
export function parseStoreUrl(text: string): StoreAddress {
  const scheme = /^([a-z][a-z0-9+.-]*):\/\//i.exec(text)?.[1]?.toLowerCase();
  if (text === "") throw new BackupError("the location of the backups is empty");
  if (scheme === undefined) return { kind: "directory", path: text };
  if (scheme === "file" && /^file:\/\/\//i.test(text)) return { kind: "directory", path: fileURLToPath(text) };
  if (scheme !== "s3") throw new BackupError("a backup URL is s3://bucket/prefix, file:///path or a path");
  // The prefix is taken as it is written, as the AWS command line takes it.
  const [, bucket = "", path = "", query = ""] = /^s3:\/\/([^/?]*)\/*([^?]*)\??(.*)$/is.exec(text) ?? [];
  if (/[@:]/.test(bucket)) {
    throw new BackupError("an S3 URL has no credentials and no port: set AWS_ACCESS_KEY_ID, and add ?endpoint=URL");
  }
  if (!/^[\w.-]+$/.test(bucket)) throw new BackupError("an S3 URL needs a bucket: s3://bucket/prefix");
  const options = new URLSearchParams(query);
  const unknown = [...options.keys()].find((name) => !s3Options.includes(name));
  if (unknown !== undefined) {
    throw new BackupError(`an S3 URL has no option ${JSON.stringify(unknown)}, only ${s3Options.join(", ")}`);
  }
  const [endpoint, region, pathStyle] = s3Options.map((name) => options.get(name) ?? undefined);
  if (endpoint !== undefined && !(/^https?:\/\/[^@]+$/.test(endpoint) && URL.canParse(endpoint))) {
    throw new BackupError("the endpoint of an S3 URL is an http:// or https:// URL without credentials");
  }
  if (pathStyle !== undefined && pathStyle !== "true" && pathStyle !== "false") {
    throw new BackupError("path-style in an S3 URL is true or false");
  }
  const prefix = path === "" ? "" : path.replace(/\/*$/, "/");
  const isPathStyle = pathStyle === undefined ? undefined : pathStyle === "true";
  return { kind: "s3", bucket, prefix, endpoint, region, isPathStyle };
}

/** Returns undefined for a bucket, and for a location that is not valid. */
export function directoryAt(url: string): string | undefined {
  try {
    const address = parseStoreUrl(url);
    return address.kind === "directory" ? address.path : undefined;
  } catch {
    return undefined;
  }
}

/** A digest by which members compare their stores. It is the same for different spellings of one location. */
export function storeDigestOf(url: string): string {
  const address = parseStoreUrl(url);
  const parts =
    address.kind === "directory"
      ? [resolve(address.path)]
      : [address.bucket, address.prefix, address.endpoint && new URL(address.endpoint).href];
  return createHash("sha256").update(JSON.stringify(parts)).digest("hex").slice(0, 16);
}
