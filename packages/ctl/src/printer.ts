/** The five output formats. Source: etcd etcdctl/ctlv3/command/printer*.go, by their output. */

import { type JsonCodec, toJson, writeJson } from "@etcd-ts/api";
import {
  decodeResponseHeader,
  encodeResponseHeader,
  type ResponseHeader,
  sizeResponseHeader,
} from "@etcd-ts/api/etcdserverpb";
import type { KeyValue } from "@etcd-ts/api/mvccpb";
import { ExitCode, ExitError, hexId } from "@etcd-ts/cli";
import { Output } from "./output.js";

export const formats = ["fields", "json", "protobuf", "simple", "table"] as const;
export type Format = (typeof formats)[number];

/** Returns what is to be printed. What may be long is written to the printer's `out` instead, and comes first. */
type Render = (() => string | Uint8Array) | (() => void);

/** A response in the formats it can be printed in. */
export type Printable = { readonly [Name in Format]?: Render };

/** What of a codec the printers use. */
export interface PrintCodec<M> extends JsonCodec<M> {
  readonly size: (message: M) => number;
  readonly encode: (message: M, target: Uint8Array, offset: number) => number;
}

export class Printer {
  readonly format: Format;
  readonly hex: boolean;
  /** For a `Render`, after which it is flushed. */
  readonly out: Output;
  readonly #write: (text: string | Uint8Array) => void;

  constructor(format: Format, hex: boolean, write: (text: string | Uint8Array) => void) {
    this.format = format;
    this.hex = hex;
    this.out = new Output(write);
    this.#write = write;
  }

  /** Throws the exit of an unsupported format. */
  print(printable: Printable): void {
    const render = printable[this.format];
    if (render === undefined) throw new ExitError(ExitCode.badFeature, `${this.format} not supported as output format`);
    const rest = render();
    this.out.flush();
    if (rest !== undefined) this.#write(rest);
  }

  /** A response that is plain protobuf: JSON and protobuf need no more than its codec. */
  message<M extends object>(
    codec: PrintCodec<M>,
    message: M,
    rest: Pick<Printable, "simple" | "fields" | "table">,
  ): void {
    const json = (): void => {
      this.json(codec, message);
      this.out.text("\n");
    };
    this.print({ json, protobuf: () => encoded(codec, message), ...rest });
  }

  /** Writes a message as Go's encoding/json does. */
  json<M extends object>(codec: JsonCodec<M>, message: M): void {
    writeJson(codec, message, "go", this.out);
  }

  /** Writes a list as Go's encoding/json does, for which an empty one is `null`. */
  jsonList<Item>(items: readonly Item[], write: (item: Item) => void): void {
    items.forEach((item, i) => {
      this.out.text(i === 0 ? "[" : ",");
      write(item);
    });
    this.out.text(items.length === 0 ? "null" : "]");
  }

  /** `"Name" : id` as fields print ids. */
  id(id: bigint): string {
    return this.hex ? hexId(id) : String(id);
  }

  leaseId(id: bigint): string {
    return this.hex ? leaseHex(id) : String(id);
  }

  header(header: ResponseHeader): string {
    const { clusterId, memberId, revision, raftTerm } = header;
    return [
      `"ClusterID" : ${this.id(clusterId)}\n"MemberID" : ${this.id(memberId)}\n`,
      revision > 0 ? `"Revision" : ${revision}\n` : "",
      `"RaftTerm" : ${raftTerm}\n`,
    ].join("");
  }

  /** Writes a pair's fields, each name behind `prefix`. */
  pairFields(prefix: string, kv: KeyValue): void {
    this.quotedField(prefix, "Key", kv.key);
    this.#field(prefix, "CreateRevision", String(kv.createRevision));
    this.#field(prefix, "ModRevision", String(kv.modRevision));
    this.#field(prefix, "Version", String(kv.version));
    this.quotedField(prefix, "Value", kv.value);
    this.#field(prefix, "Lease", this.leaseId(kv.lease));
  }

  /** Writes a field that is a key or a value. */
  quotedField(prefix: string, name: string, bytes: Uint8Array): void {
    this.#fieldName(prefix, name);
    this.out.quoted(bytes);
    this.out.text("\n");
  }

  #field(prefix: string, name: string, value: string): void {
    this.#fieldName(prefix, name);
    this.out.text(value);
    this.out.text("\n");
  }

  #fieldName(prefix: string, name: string): void {
    this.out.text('"');
    this.out.text(prefix);
    this.out.text(name);
    this.out.text('" : ');
  }

  /** Writes a pair as two lines, or its value alone. */
  pair(kv: KeyValue, valueOnly = false): void {
    if (!valueOnly) this.#line(kv.key);
    this.#line(kv.value);
  }

  #line(bytes: Uint8Array): void {
    if (this.hex) this.out.hex(bytes);
    else this.out.bytes(bytes);
    this.out.text("\n");
  }
}

export function jsonLine<M extends object>(codec: JsonCodec<M>, message: M): string {
  return `${toJson(codec, message, "go")}\n`;
}

export function encoded<M>(codec: PrintCodec<M>, message: M): Uint8Array {
  const bytes = new Uint8Array(codec.size(message));
  codec.encode(message, bytes, 0);
  return bytes;
}

export const headerCodec: PrintCodec<ResponseHeader> = {
  typeName: "etcdserverpb.ResponseHeader",
  decode: decodeResponseHeader,
  size: sizeResponseHeader,
  encode: encodeResponseHeader,
};

/** A lease's id as Go's `%016x` prints it. A client may have chosen a negative one. */
export function leaseHex(id: bigint): string {
  return id < 0n ? `-${(-id).toString(16).padStart(15, "0")}` : id.toString(16).padStart(16, "0");
}
