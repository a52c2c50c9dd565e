/** Adds the user and the keys to `permission denied`. The server's text must stay etcd's, which names neither. */

import { concatBytes, EtcdError, equalBytes, prefixRangeEnd, zeroByte } from "@etcd-ts/api";
import type { MetadataEntries } from "@etcd-ts/grpc";
import { toText } from "./keys.js";
import type { Txn } from "./ops.js";

/** Who a client is to the server. */
export interface Identity {
  readonly user: string;
  /** Permissions are granted on whole keys, so the message shows those. */
  readonly namespace: Uint8Array;
}

interface DeniedCall {
  readonly path: string;
  readonly request: Range & Txn;
  readonly metadata: MetadataEntries | undefined;
}

interface Range {
  readonly key?: unknown;
  readonly rangeEnd?: unknown;
}

/** A message names this many accesses of a transaction, and this many characters of a key. */
const accessesMax = 5;
const keyLengthMax = 200;

const verbs: Readonly<Record<string, string>> = {
  Range: "read",
  Put: "write",
  DeleteRange: "delete",
  Watch: "watch",
};

export function identityOf(
  {
    credentials,
  }: {
    readonly credentials?: { readonly username: string } | { readonly token: string } | (() => unknown) | undefined;
  },
  namespace: Uint8Array,
): Identity {
  if (credentials === undefined) return { user: "the user of the client's certificate or proxy", namespace };
  if (typeof credentials === "function") return { user: "the user of the client's credentials", namespace };
  const user =
    "token" in credentials ? "the user of the client's token" : `user ${JSON.stringify(credentials.username)}`;
  return { user, namespace };
}

/** Returns any other error as it is. */
export function explainDenial(error: unknown, identity: Identity, { path, request, metadata }: DeniedCall): unknown {
  if (!(error instanceof EtcdError) || error.reason !== "permissionDenied") return error;
  const { code, reason, outcome } = error;
  const method = path.slice(path.lastIndexOf("/") + 1);
  const accesses = [...new Set(accessesOf(method, request, identity.namespace))];
  const more = accesses.length > accessesMax ? `, and ${accesses.length - accessesMax} more` : "";
  const what =
    accesses.length > 1
      ? `do all of these: ${accesses.slice(0, accessesMax).join(", ")}${more}`
      : (accesses[0] ?? `call ${method}`);
  const hasOwnToken = metadata?.some(([name]) => /^(token|authorization)$/i.test(name)) === true;
  const message = `${error.message}: ${hasOwnToken ? "the user of the call's token" : identity.user} may not ${what}`;
  return Object.assign(new EtcdError({ code, message, outcome }, error.cause), { reason });
}

function accessesOf(method: string, request: Range & Txn, namespace: Uint8Array): string[] {
  if (method !== "Txn") return method in verbs ? [`${verbs[method]} ${describe(request, namespace)}`] : [];
  const { compare = [], success = [], failure = [] } = request;
  return [
    ...[...success, ...failure].flatMap(({ request: op }) =>
      op === undefined ? [] : accessesOf(op.kind.replace("request", ""), op.value, namespace),
    ),
    ...compare.flatMap((condition) => accessesOf("Range", condition, namespace)),
  ];
}

function describe(range: Range, namespace: Uint8Array): string {
  const { key = zeroByte, rangeEnd } = range as { readonly key?: Uint8Array; readonly rangeEnd?: Uint8Array };
  const quote = (bytes: Uint8Array): string =>
    JSON.stringify(toText(concatBytes([namespace, bytes])).slice(0, keyLengthMax));
  if (rangeEnd === undefined || rangeEnd.length === 0) return quote(key);
  if (!equalBytes(rangeEnd, zeroByte)) {
    const isPrefix = equalBytes(rangeEnd, prefixRangeEnd(key));
    return isPrefix ? `the keys under ${quote(key)}` : `the keys from ${quote(key)} to ${quote(rangeEnd)}`;
  }
  return equalBytes(key, zeroByte) ? `the keys under ${quote(new Uint8Array())}` : `the keys from ${quote(key)} on`;
}
