/**
 * Name resolution as Go's `net` package does it: the hosts file, then the servers and search list of resolv.conf.
 *
 * Neither of Node's resolvers will do. `dns.lookup` blocks a thread of the pool that also serves disk I/O, so two
 * unanswered names stall all others and the exit of the process. `dns.Resolver` keeps the process alive, and takes a
 * referral for a name without records: see docs/internals/transport.md. Lookups made here run in the background: a
 * caller that has nothing else open uses `inForeground`.
 */

import { getServers, promises as nodeDns } from "node:dns";
import { isIP } from "node:net";
import { addressBytes, canonicalAddress } from "../ip-address.js";
import { clearTimeout, setTimeout } from "../real-timers.js";
import { LookupCache } from "./lookup-cache.js";
import { type DnsRecord, isDomainName, type RecordType, recordType } from "./message.js";
import { LookupError, type QueryResult, query, search } from "./query.js";
import {
  type HostsTable,
  type NameServer,
  parseHostSources,
  parseHosts,
  parseResolvConf,
  type ResolverSettings,
  systemFile,
} from "./system-files.js";

/** The machine's configuration; the functions are called at each lookup. */
export interface ResolverSources {
  settings(): ResolverSettings;
  hosts(): HostsTable;
  /**
   * When the operating system's resolver is used. *always*: its configuration is not in files. *last*: it has further
   * sources, such as mDNS or LDAP, which get the names that DNS does not know.
   */
  systemUse(): "always" | "last" | "never";
  systemLookup(host: string): Promise<readonly string[]>;
}

/** How long the addresses of one family wait for those of the other, whose queries some networks drop. */
const otherFamilyWaitMs = 500;

export class Resolver {
  readonly #sources: ResolverSources;
  readonly #addresses: LookupCache<readonly string[]> = new LookupCache((host) => this.#findAddresses(host));
  readonly #names: LookupCache<readonly DnsRecord[]> = new LookupCache((name) => this.#find(name, recordType.ptr));
  readonly #services: LookupCache<readonly DnsRecord[]> = new LookupCache((name) => this.#find(name, recordType.srv));
  #isSystemBusy = false;

  constructor(sources: ResolverSources) {
    this.#sources = sources;
  }

  /** Canonical addresses, IPv4 first, never none. Rejects with an error whose code is ENOTFOUND or EAI_AGAIN. */
  async addresses(host: string): Promise<readonly string[]> {
    if (isIP(host) !== 0) return [canonicalAddress(host)];
    const name = host.toLowerCase();
    const bare = name.replace(/\.$/, "");
    const found =
      this.#sources.hosts().addresses.get(bare) ??
      // Source: RFC 6761 §6.3.
      (/(^|\.)localhost$/.test(bare) ? ["127.0.0.1", "::1"] : await this.#addresses.get(name));
    return [...new Set(found)].sort((a, b) => isIP(a) - isIP(b));
  }

  /** The names of an address, without a final dot. Rejects with `LookupError`. */
  async names(address: string): Promise<readonly string[]> {
    const listed = this.#sources.hosts().names.get(canonicalAddress(address));
    if (listed !== undefined) return listed;
    const bytes = addressBytes(address);
    if (bytes === undefined) throw new LookupError(address, undefined, "unrecognized address");
    const labels = bytes.length === 4 ? [...bytes] : [...Buffer.from(bytes).toString("hex")];
    const name = `${labels.reverse().join(".")}.${bytes.length === 4 ? "in-addr" : "ip6"}.arpa.`;
    return (await this.#names.get(name)).map(({ target }) => target).filter(isDomainName);
  }

  /**
   * SRV records, the preferred ones first. Their targets end with a dot, so that no search domain is added to them. Records
   * that name no host are left out, such as the target "." of a service that is not offered. Rejects with `LookupError`.
   */
  async services(name: string): Promise<readonly DnsRecord[]> {
    const records = (await this.#services.get(name)).flatMap((record) => {
      if (isIP(record.target) !== 0) return [record];
      return isDomainName(record.target) ? [{ ...record, target: `${record.target}.` }] : [];
    });
    if (records.length === 0) throw new LookupError(name, undefined);
    return records.sort((a, b) => a.priority - b.priority || b.weight - a.weight);
  }

  async #find(name: string, type: RecordType): Promise<readonly DnsRecord[]> {
    const settings = this.#sources.settings();
    return search(name, settings, (fullName) => query({ name: fullName, type }, settings));
  }

  async #findAddresses(host: string): Promise<readonly string[]> {
    const systemUse = this.#sources.systemUse();
    if (systemUse === "always") return this.#sources.systemLookup(host);
    const settings = this.#sources.settings();
    try {
      const records = await search(host, settings, (fullName) => queryAddresses(fullName, settings));
      return records.map(({ target }) => target);
    } catch (error) {
      // The system would wait for the same silent servers, and would do so on a thread of the pool.
      if (systemUse === "never" || (error as LookupError).code !== "ENOTFOUND") throw error;
      if (this.#isSystemBusy) throw new LookupError(host, undefined, "not in DNS, and the system's resolver is busy");
      this.#isSystemBusy = true;
      return await this.#sources
        .systemLookup(host)
        .catch(() => Promise.reject(error))
        .finally(() => {
          this.#isSystemBusy = false;
        });
    }
  }
}

function queryAddresses(name: string, settings: ResolverSettings): Promise<QueryResult> {
  const types = settings.skipsIpv6 ? [recordType.a] : [recordType.a, recordType.aaaa];
  const results: QueryResult[] = [];
  return new Promise((resolve) => {
    let timer: NodeJS.Timeout | undefined;
    const finish = (): void => {
      clearTimeout(timer);
      const failure = results.find((result) => result.failure !== undefined)?.failure;
      resolve({ records: results.flatMap(({ records }) => records), failure });
    };
    for (const type of types) {
      void query({ name, type }, settings).then((result) => {
        if (results.push(result) === types.length) finish();
        else if (result.records.length > 0) timer = setTimeout(finish, otherFamilyWaitMs).unref();
      });
    }
  });
}

function linuxSources(): ResolverSources {
  const hostSources = systemFile("/etc/nsswitch.conf", parseHostSources);
  return {
    settings: systemFile("/etc/resolv.conf", parseResolvConf),
    hosts: systemFile("/etc/hosts", parseHosts),
    systemUse: () => (hostSources().every((source) => source === "files" || source === "dns") ? "never" : "last"),
    systemLookup,
  };
}

/** No file is read: other systems keep their settings elsewhere, and on Windows any user can create `/etc`. */
function otherSources(): ResolverSources {
  return {
    settings: () => ({ ...parseResolvConf(""), servers: getServers().map(nameServerOf) }),
    hosts: () => parseHosts(""),
    systemUse: () => "always",
    systemLookup,
  };
}

async function systemLookup(host: string): Promise<readonly string[]> {
  return (await nodeDns.lookup(host, { all: true })).map(({ address }) => canonicalAddress(address));
}

/** Node lists a server as an address, or as `host:port` when the port is not 53. */
function nameServerOf(text: string): NameServer {
  const [, host, port] = isIP(text) === 0 ? (/^\[?(.*?)\]?:(\d+)$/.exec(text) ?? []) : [];
  return { host: host ?? text, port: Number(port ?? 53) };
}

/** The resolver of this process. */
export const systemResolver: Resolver = new Resolver(process.platform === "linux" ? linuxSources() : otherSources());
