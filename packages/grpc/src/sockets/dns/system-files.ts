/** The files that configure name resolution. Source: resolv.conf(5), hosts(5), nsswitch.conf(5). */
import { readFileSync, statSync } from "node:fs";
import { isIP } from "node:net";
import { hostname } from "node:os";
import { canonicalAddress } from "../ip-address.js";

export interface NameServer {
  readonly host: string;
  readonly port: number;
}

export interface ResolverSettings {
  /** Never empty. */
  readonly servers: readonly NameServer[];
  /** Domains without a final dot. */
  readonly search: readonly string[];
  /** A name with fewer dots is tried with the search domains first. */
  readonly ndots: number;
  /** For one query to one server. */
  readonly timeoutMs: number;
  /** How often each server is tried. */
  readonly attempts: number;
  /** Queries go over TCP. */
  readonly useTcp: boolean;
  /** AAAA records are not requested. */
  readonly skipsIpv6: boolean;
}

export interface HostsTable {
  /** By lower-case name without a final dot. */
  readonly addresses: ReadonlyMap<string, readonly string[]>;
  /** By canonical address. */
  readonly names: ReadonlyMap<string, readonly string[]>;
}

const serversMax = 3;

/** Lines that make no sense are ignored, and numbers are capped, as the C library does it. */
export function parseResolvConf(text: string, ownName: string = hostname()): ResolverSettings {
  const servers: string[] = [];
  const options = new Map<string, number>();
  let search = ownName.includes(".") ? [ownName.slice(ownName.indexOf(".") + 1)] : [];
  for (const [keyword, ...values] of fieldsOfLines(text.replace(/;.*/g, ""))) {
    if (keyword === "nameserver") servers.push(...values.slice(0, 1).filter((value) => isIP(value) !== 0));
    else if (keyword === "search") search = values;
    else if (keyword === "domain") search = values.slice(0, 1);
    else if (keyword === "options") {
      for (const [name = "", value = ""] of values.map((option) => option.split(":"))) {
        options.set(name, Number.parseInt(value, 10) || 0);
      }
    }
  }
  const number = (name: string, { lo, hi, fallback }: { lo: number; hi: number; fallback: number }): number =>
    Math.min(hi, Math.max(lo, options.get(name) ?? fallback));
  return {
    servers: (servers.length > 0 ? servers : ["127.0.0.1", "::1"])
      .slice(0, serversMax)
      .map((host) => ({ host, port: 53 })),
    search: search.map((domain) => domain.replace(/\.$/, "")).filter((domain) => domain !== ""),
    ndots: number("ndots", { lo: 0, hi: 15, fallback: 1 }),
    timeoutMs: 1000 * number("timeout", { lo: 1, hi: 30, fallback: 5 }),
    attempts: number("attempts", { lo: 1, hi: 5, fallback: 2 }),
    useTcp: ["use-vc", "usevc", "tcp"].some((name) => options.has(name)),
    skipsIpv6: options.has("no-aaaa"),
  };
}

export function parseHosts(text: string): HostsTable {
  const addresses = new Map<string, string[]>();
  const names = new Map<string, string[]>();
  const add = (table: Map<string, string[]>, key: string, value: string): void => {
    if (table.get(key)?.push(value) === undefined) table.set(key, [value]);
  };
  for (const [first = "", ...aliases] of fieldsOfLines(text)) {
    if (isIP(first) === 0) continue;
    const address = canonicalAddress(first);
    for (const name of aliases.map((alias) => alias.toLowerCase().replace(/\.$/, ""))) {
      add(addresses, name, address);
      add(names, address, name);
    }
  }
  return { addresses, names };
}

/** The sources of host names in nsswitch.conf, in order. */
export function parseHostSources(text: string): readonly string[] {
  const [, line = "files dns"] = /^\s*hosts\s*:([^#\n]*)/m.exec(text) ?? [];
  return line.replace(/\[.*?\]/g, " ").match(/\S+/g) ?? [];
}

/** Returns the parsed file, which is read again when it has changed. A file that was never readable counts as empty. */
export function systemFile<Content>(path: string, parse: (text: string) => Content): () => Content {
  let known: { readonly version: string; readonly content: Content } | undefined;
  return () => {
    try {
      const stats = statSync(path, { throwIfNoEntry: false });
      const version = `${stats?.ino} ${stats?.size} ${stats?.mtimeMs}`;
      if (known?.version !== version) known = { version, content: parse(stats ? readFileSync(path, "latin1") : "") };
    } catch {
      known ??= { version: "", content: parse("") };
    }
    return known.content;
  };
}

function fieldsOfLines(text: string): readonly (readonly string[])[] {
  return text.split("\n").map((line) => line.replace(/#.*/, "").match(/\S+/g) ?? []);
}
