/**
 * What `--auth-token` says: `simple`, `jwt,sign-method=…,pub-key=…,priv-key=…,ttl=…`, or nothing for no tokens at all.
 *
 * Source: etcd server/auth/{store,jwt,options}.go.
 */

import { parseDuration } from "@etcd-ts/cli/go-values";
import { type JwtOptions, jwtMethods } from "../jwt-key.js";

export type TokenOptions =
  | { readonly kind: "simple" }
  | { readonly kind: "none" }
  | JwtOptions
  | { readonly kind: "invalid"; readonly error: string };

const invalid: TokenOptions = { kind: "invalid", error: "auth: invalid auth options" };
const defaultTtlMs = 5 * 60 * 1000;
const knownOptions: readonly string[] = ["sign-method", "pub-key", "priv-key", "ttl"];

export function parseTokenOptions(text: string): TokenOptions {
  const [kind, ...pairs] = text.split(",");
  const options = new Map<string, string>();
  for (const pair of pairs) {
    const [name = "", value, ...rest] = pair.split("=");
    if (value === undefined || rest.length > 0 || options.has(name)) return invalid;
    options.set(name, value);
  }
  if (kind === "simple") return { kind };
  if (kind === "") return { kind: "none" };
  if (kind !== "jwt") return invalid;
  const method = jwtMethods.find((name) => name === options.get("sign-method"));
  const ttl = options.get("ttl") ?? "";
  const ttlMs = ttl === "" ? defaultTtlMs : parseDuration(ttl);
  if (method === undefined || ttlMs === undefined) return invalid;
  return {
    kind,
    method,
    publicKey: options.get("pub-key") ?? "",
    privateKey: options.get("priv-key") ?? "",
    ttlMs,
    unknown: [...options.keys()].filter((name) => !knownOptions.includes(name)),
  };
}
