/** A name server on a local address, over UDP and TCP, whose responses can be slow, dropped or failures. */

import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { createServer, type Server } from "node:net";
import { addressBytes } from "@etcd-ts/grpc";
import { freePort } from "../ports.js";

export interface MockName {
  readonly addresses?: readonly string[];
  readonly pointers?: readonly string[];
  readonly services?: readonly { readonly target: string; readonly port: number; readonly priority?: number }[];
  readonly delayMs?: number;
  /** *drop*: no response. *drop-aaaa*: none for IPv6. *fail*: SERVFAIL. *truncate*: the response fits only TCP. */
  readonly fault?: "drop" | "drop-aaaa" | "fail" | "truncate";
}

const types: Readonly<Record<number, string>> = { 1: "A", 12: "PTR", 28: "AAAA", 33: "SRV" };

export class MockDns {
  /** By lower-case name without a final dot; others do not exist. */
  readonly names: Map<string, MockName> = new Map();
  /** Each query as `TYPE name`, in the order of arrival. */
  readonly queries: string[] = [];
  readonly port: number;
  readonly #udp: Socket = createSocket("udp4");
  readonly #tcp: Server = createServer();
  #isClosed = false;

  private constructor(port: number) {
    this.port = port;
    this.#udp.on("message", (query, from) =>
      this.#respond(query, { isUdp: true }, (response) => this.#udp.send(response, from.port, from.address)),
    );
    this.#tcp.on("connection", (socket) => {
      socket.on("error", () => socket.destroy());
      socket.on("data", (query: Buffer) =>
        this.#respond(query.subarray(2), { isUdp: false }, (response) =>
          socket.end(Buffer.concat([Buffer.from(words(response.length)), response])),
        ),
      );
    });
  }

  /** On a free port unless one is given. */
  static async start(port?: number, host = "127.0.0.1"): Promise<MockDns> {
    const dns = new MockDns(port ?? (await freePort()));
    await once(dns.#udp.bind(dns.port, host), "listening");
    await once(dns.#tcp.listen(dns.port, host), "listening");
    return dns;
  }

  close(): void {
    this.#isClosed = true;
    this.#udp.close();
    this.#tcp.close();
  }

  #respond(query: Buffer, { isUdp }: { readonly isUdp: boolean }, send: (response: Buffer) => void): void {
    const labels: string[] = [];
    let at = 12;
    for (let length = query.readUInt8(at++); length > 0; length = query.readUInt8(at++)) {
      labels.push(query.toString("latin1", at, at + length));
      at += length;
    }
    const [name, type] = [labels.join(".").toLowerCase(), query.readUInt16BE(at)];
    this.queries.push(`${types[type]} ${name}`);
    const entry = this.names.get(name);
    if (entry?.fault === "drop" || (entry?.fault === "drop-aaaa" && types[type] === "AAAA")) return;
    const isTruncated = isUdp && entry?.fault === "truncate";
    const code = entry === undefined ? 3 : entry.fault === "fail" ? 2 : 0;
    const records = entry === undefined || code !== 0 || isTruncated ? [] : recordsOf(entry, types[type]);
    const response = Buffer.from([
      ...words(query.readUInt16BE(0), 0x8580 | (isTruncated ? 0x200 : 0) | code, 1, records.length, 0, 0),
      ...query.subarray(12, at + 4),
      // Each record points to the name in the question, and may not be cached.
      ...records.flatMap((data) => [...words(0xc00c, type, 1, 0, 0, data.length), ...data]),
    ]);
    setTimeout(() => this.#isClosed || send(response), entry?.delayMs ?? 0).unref();
  }
}

function recordsOf({ addresses = [], pointers = [], services = [] }: MockName, type: string | undefined): number[][] {
  if (type === "PTR") return pointers.map(nameBytes);
  if (type === "SRV")
    return services.map(({ target, port, priority = 0 }) => [...words(priority, 0, port), ...nameBytes(target)]);
  const size = type === "A" ? 4 : 16;
  return addresses.map((address) => [...(addressBytes(address) ?? [])]).filter(({ length }) => length === size);
}

function nameBytes(name: string): number[] {
  return [...name.split(".").flatMap((label) => [label.length, ...Buffer.from(label)]), 0];
}

function words(...values: readonly number[]): number[] {
  return values.flatMap((value) => [value >> 8, value & 0xff]);
}
