/**
 * Sends and serves `POST /members/join` on the peer port. The token never travels: a request carries an HMAC of its
 * body, which holds a random challenge, and the response an HMAC of the request's signature and its own body. So a
 * recorded response is worthless for any other request. Without a token the key is empty, and TLS authenticates.
 */

import { concatBytes, decodeUtf8, encodeUtf8, equalBytes } from "@etcd-ts/api";
import { BootstrapError } from "../config/bootstrap-error.js";
import { decodeTextFile } from "../config/text-file.js";
import type { Digest, Disk, Env, ServedRequest } from "../env.js";
import { readBody } from "../peers/body.js";
import { type Contact, parseRequest, parseStatus, type Status, type StatusRequest } from "./messages.js";
import { Redials } from "./redials.js";

export const joinPath = "/members/join";
/** The error of a contact that has refused the signature. */
export const otherJoinToken = "it has another join token";

const signatureHeader = "x-etcd-join-signature";
const requestBytesMax = 4096;
const responseBytesMax = 256 * 1024;
const tokenLengthMin = 16;
const sha256BlockBytes = 64;
const hexDigits = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));
const plainText = { "content-type": "text/plain; charset=utf-8" };

type ExchangeEnv = Pick<Env, "clock" | "digest" | "network" | "random">;

export class StatusExchange {
  readonly #env: ExchangeEnv;
  readonly #key: Uint8Array;
  readonly #clusterName: string;
  readonly timeoutMs: number;
  readonly redials: Redials = new Redials();

  constructor(
    env: ExchangeEnv,
    { token, clusterName }: { readonly token: string; readonly clusterName: string },
    timeoutMs: number,
  ) {
    this.#clusterName = clusterName;
    this.#env = env;
    this.#key = encodeUtf8(token);
    this.timeoutMs = timeoutMs;
  }

  /** It never rejects. */
  async request(url: string, request: StatusRequest = {}): Promise<Contact> {
    const contact = await this.#post(url, request);
    this.redials.note(contact);
    return contact;
  }

  async #post(url: string, request: StatusRequest): Promise<Contact> {
    const closing = this.redials.isDue(url) ? { connection: "close" } : undefined;
    const challenge = hex(this.#env.random.bytes(16));
    const text = JSON.stringify({ ...request, clusterName: this.#clusterName, recipientUrl: url, challenge });
    const signature = this.#sign(`request ${text}`);
    const silent = (error: string): Contact => ({ url, kind: "silent", error });
    try {
      const { status, headers, body } = await this.#env.network.post({
        url: `${url}${joinPath}`,
        method: "POST",
        headers: { "content-type": "application/json", [signatureHeader]: signature, ...closing },
        body: encodeUtf8(text),
        timeoutMs: this.timeoutMs,
        responseBytesMax,
      });
      if (status === 404) return { url, kind: "unmanaged" };
      if (status === 403) return silent(otherJoinToken);
      if (status !== 200) return silent(`HTTP status ${status}`);
      if (!this.#isSigned(`response ${signature} ${textOf(body)}`, headers)) return silent("its signature is wrong");
      const parsed = parseStatus(textOf(body));
      return parsed === undefined ? silent("its response is malformed") : { ...parsed, url };
    } catch (error) {
      return silent(error instanceof Error ? error.message : String(error));
    }
  }

  serve(request: ServedRequest, statusFor: (request: StatusRequest) => Status): void {
    if (request.method !== "POST") return request.respond(405, { ...plainText, allow: "POST" }, "Method Not Allowed\n");
    readBody(request, { clock: this.#env.clock, silenceMsMax: this.timeoutMs, bytesMax: requestBytesMax }).then(
      (body) => {
        if (!this.#isSigned(`request ${textOf(body)}`, request.headers)) {
          return request.respond(403, plainText, "wrong join token\n");
        }
        const text = JSON.stringify({ ...statusFor(parseRequest(textOf(body))), clusterName: this.#clusterName });
        const signature = this.#sign(`response ${request.headers[signatureHeader]} ${text}`);
        request.respond(200, { "content-type": "application/json", [signatureHeader]: signature }, text);
      },
      () => request.respond(400, { ...plainText, connection: "close" }, "error reading body\n"),
    );
  }

  #sign(text: string): string {
    return hex(hmacSha256(this.#env.digest, this.#key, encodeUtf8(text)));
  }

  /** Compares digests of the signatures, so that the time taken reveals nothing about the right one. */
  #isSigned(text: string, headers: Readonly<Record<string, string>>): boolean {
    const digestOf = (signature: string): Uint8Array => this.#env.digest.sha256(encodeUtf8(signature));
    return equalBytes(digestOf(headers[signatureHeader] ?? ""), digestOf(this.#sign(text)));
  }
}

/** Resolves with an empty string when there is no file to read. Rejects with `BootstrapError` or `DiskError`. */
export async function readToken(disk: Disk, path: string): Promise<string> {
  if (path === "") return "";
  const bytes = await disk.readFile(path);
  if (bytes === undefined) throw new BootstrapError(`--join-token-file ${path} does not exist`);
  const token = decodeTextFile(bytes, (why) => {
    throw new BootstrapError(`cannot use --join-token-file ${path}: ${why}`);
  }).trim();
  if (token.length >= tokenLengthMin) return token;
  throw new BootstrapError(`--join-token-file ${path} must hold a text of at least ${tokenLengthMin} characters`);
}

/** Source: RFC 2104. */
export function hmacSha256(digest: Pick<Digest, "sha256">, key: Uint8Array, message: Uint8Array): Uint8Array {
  const block = new Uint8Array(sha256BlockBytes);
  block.set(key.length > sha256BlockBytes ? digest.sha256(key) : key);
  const pass = (pad: number, bytes: Uint8Array): Uint8Array =>
    digest.sha256(concatBytes([block.map((byte) => byte ^ pad), bytes]));
  return pass(0x5c, pass(0x36, message));
}

/** Returns an empty string for bytes that are not UTF-8. */
export function textOf(bytes: Uint8Array): string {
  return decodeUtf8(bytes, 0, bytes.length) ?? "";
}

export function hex(bytes: Uint8Array): string {
  return bytes.reduce((text, byte) => text + hexDigits[byte], "");
}
