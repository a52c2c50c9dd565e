/**
 * Requests to the member's JSON gateway. Every request has a time limit, and a response that breaks off is an error. The
 * user's token is kept in this object only, so it ends with the page.
 */

import { Deadline } from "./deadline.js";

/** The gRPC status codes that the page acts on. */
export const Code = {
  invalidArgument: 3,
  notFound: 5,
  alreadyExists: 6,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  outOfRange: 11,
  unimplemented: 12,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
} as const;

export class GatewayError extends Error {
  override readonly name = "GatewayError";
  /** A gRPC status code; `unavailable` when no complete response arrived in time. */
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export interface RequestOptions {
  readonly signal?: AbortSignal | undefined;
  /** How long the member may send nothing before the request fails. A slow download is not cut off. */
  readonly timeoutMs?: number | undefined;
  /** Makes a member without a leader refuse the request at once, instead of waiting for one. */
  readonly requiresLeader?: boolean;
}

export type AccessRefusal = "expired" | "outdated" | "notPermitted";

/** They are told by their texts, because the refusal of a watch has no status code. */
const accessRefusals: readonly (readonly [RegExp, AccessRefusal])[] = [
  [/invalid auth token/, "expired"],
  [/revision of auth store is old|auth: revision in header is old/, "outdated"],
  [/permission denied|user name is empty/, "notPermitted"],
];

interface Failure {
  readonly code?: number;
  readonly grpc_code?: number;
  readonly message?: string;
  readonly error?: string | Failure;
}

/** Above the 7 s after which a member with default settings fails a request itself, and says why. */
const defaultTimeoutMs = 10_000;
const plainMessageLengthMax = 1000;

export class Gateway {
  readonly #base: string;
  /** Undefined while nobody has signed in. */
  token: string | undefined;
  /** Called when a refusal shows that the page is wrong about the user's access. */
  onAccessRefused: (refusal: AccessRefusal) => void = () => undefined;

  /** `base` ends with `/v3/`. */
  constructor(base: string) {
    this.#base = base;
  }

  call<Result>(path: string, request: object, options: RequestOptions = {}): Promise<Result> {
    return whole(this.#exchange(path, JSON.stringify(request), options));
  }

  /** GETs JSON from beside the gateway, such as `console/cluster.json`; undefined when the member has no such path. */
  async read<Result>(path: string, options: RequestOptions = {}): Promise<Result | undefined> {
    try {
      return await whole<Result>(this.#exchange(`../${path}`, undefined, options));
    } catch (error) {
      if (isCode(error, Code.notFound)) return undefined;
      throw error;
    }
  }

  /**
   * The responses of a stream whose requests are all known at its start. Without `timeoutMs` the stream may be silent
   * for any time after its first bytes, as a watch is.
   */
  async *stream<Result>(path: string, requests: readonly object[], options: RequestOptions): AsyncGenerator<Result> {
    const body = requests.map((request) => JSON.stringify(request)).join("\n");
    const { token } = this;
    let rest = "";
    for await (const part of this.#exchange(path, body, { ...options, mayIdle: options.timeoutMs === undefined })) {
      const lines = part.split("\n");
      lines[0] = rest + lines[0];
      rest = lines.pop() ?? "";
      for (const line of lines) {
        if (line.trim() === "") continue;
        const { result, error } = JSON.parse(line) as { readonly result?: Result; readonly error?: Failure };
        if (result === undefined) throw this.#failed(error ?? {}, 200, token);
        yield result;
      }
    }
  }

  /** The body of a successful response, in the parts in which it arrives. */
  async *#exchange(
    path: string,
    body: string | undefined,
    { signal, timeoutMs = defaultTimeoutMs, requiresLeader, mayIdle }: RequestOptions & { readonly mayIdle?: boolean },
  ): AsyncGenerator<string> {
    const headers: Record<string, string> = { "content-type": "application/json" };
    const { token } = this;
    if (token !== undefined) headers["authorization"] = token;
    if (requiresLeader) headers["grpc-metadata-hasleader"] = "true";
    const deadline = new Deadline(signal);
    try {
      deadline.set(timeoutMs);
      const request = body === undefined ? {} : { method: "POST", body };
      const url = new URL(path, this.#base);
      const response = await fetch(url, { ...request, headers, signal: deadline.signal, cache: "no-store" });
      if (!response.ok || response.body === null) throw this.#failed(await failureIn(response), response.status, token);
      const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
      for (let part = await reader.read(); !part.done; part = await reader.read()) {
        deadline.set(mayIdle ? undefined : timeoutMs);
        yield part.value;
      }
    } catch (error) {
      if (error instanceof GatewayError || signal?.aborted) throw error;
      const message = deadline.hasExpired ? `no response within ${timeoutMs / 1000} s` : "the connection failed";
      throw new GatewayError(Code.unavailable, message);
    } finally {
      deadline.close();
    }
  }

  /** The error for a watch that the member has refused or canceled. `token` is the one that it was opened with. */
  watchRefusal(message: string, token: string | undefined): GatewayError {
    return this.#failed({ code: Code.permissionDenied, message }, 200, token);
  }

  #failed(failure: Failure, status: number, token: string | undefined): GatewayError {
    if (typeof failure.error === "object") return this.#failed(failure.error, status, token);
    const message = failure.message ?? failure.error ?? `HTTP status ${status}`;
    const code = failure.code ?? failure.grpc_code ?? codeOfStatus[status] ?? Code.unavailable;
    const refusal = accessRefusals.find(([pattern]) => pattern.test(message))?.[1];
    // The late refusal of an earlier token says nothing about the present one.
    if (refusal !== undefined && token === this.token) this.onAccessRefused(refusal);
    if (refusal === "expired" || refusal === "outdated") return new GatewayError(Code.unauthenticated, message);
    // A member that times out reports DEADLINE_EXCEEDED or UNKNOWN; like UNAVAILABLE, this is worth another try.
    return new GatewayError(/context deadline exceeded/.test(message) ? Code.unavailable : code, message);
  }
}

/** For errors that do not come from the gateway, but from the HTTP server or a reverse proxy. */
const codeOfStatus: Readonly<Record<number, number>> = {
  400: Code.invalidArgument,
  401: Code.unauthenticated,
  403: Code.permissionDenied,
  404: Code.notFound,
  413: Code.resourceExhausted,
};

async function whole<Result>(parts: AsyncIterable<string>): Promise<Result> {
  let text = "";
  for await (const part of parts) text += part;
  try {
    return JSON.parse(text) as Result;
  } catch {
    throw new GatewayError(Code.unavailable, "the response is incomplete");
  }
}

/** The gateway's errors are JSON. The HTTP server in front of it gives its reasons as plain text. */
async function failureIn(response: Response): Promise<Failure> {
  const text = (await response.text()).trim();
  try {
    return (JSON.parse(text) as Failure | null) ?? {};
  } catch {
    const isPlain = response.headers.get("content-type")?.startsWith("text/plain") === true;
    return isPlain && text !== "" ? { message: text.slice(0, plainMessageLengthMax) } : {};
  }
}

export function isCode(error: unknown, code: number): boolean {
  return error instanceof GatewayError && error.code === code;
}

export function messageOf(error: unknown): string {
  const message = error instanceof Error ? error.message : String(error);
  return message.replace(/^etcdserver: /, "");
}
