/** Logins: each compares a password and gives a token. */

import type { Work } from "./closed-loop.js";
import { MessageReader, MessageWriter } from "./message.js";
import type { Region } from "./region.js";

const reader = new MessageReader();

export class LoginWork implements Work {
  readonly #request: { path: string; message: Uint8Array; size: number };

  constructor({ name, password }: { readonly name: string; readonly password: string }) {
    const message = new MessageWriter(256).span(1, Buffer.from(name)).span(2, Buffer.from(password)).finish();
    this.#request = { path: "/etcdserverpb.Auth/Authenticate", message, size: message.length };
  }

  prepare(): ReturnType<Work["prepare"]> {
    return this.#request;
  }

  check({ bytes }: Region, start: number, end: number): void {
    let hasToken = false;
    reader.reset(bytes, start, end);
    while (reader.next()) hasToken ||= reader.field === 2 && reader.spanEnd > reader.spanStart;
    if (!hasToken) throw new Error("a login returned no token");
  }
}
