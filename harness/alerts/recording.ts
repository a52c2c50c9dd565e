/**
 * What Prometheus would know of a cluster: the members' metrics, scraped twice a second and told as if half a minute had
 * passed each time. So rules that look back over a quarter of an hour are tried in half a minute, with the members' true
 * figures.
 */

import type { ClusterMember } from "../cluster/cluster.js";
import { type Exposition, readExposition } from "../measurement/exposition.js";

export const scrapeMs = 500;
const missing = "_";

/** Series by name and labels, each with a value for every scrape. */
export type Series = ReadonlyMap<string, readonly string[]>;

export class Recording {
  readonly #values = new Map<string, string[]>();
  readonly #names: ReadonlySet<string>;
  #scrapes = 0;

  /** `names`: the metrics that are kept. */
  constructor(names: ReadonlySet<string>) {
    this.#names = names;
  }

  get series(): Series {
    for (const values of this.#values.values()) while (values.length < this.#scrapes) values.push(missing);
    // There is one for each method and status, and most never happen.
    const isOfUse = ([name, values]: readonly [string, readonly string[]]): boolean => {
      return !name.startsWith("grpc_") || values.some((value) => value !== "0" && value !== missing);
    };
    return new Map([...this.#values].filter(isOfUse));
  }

  /** Scrapes all members so often; calls `between` before each time. */
  async run(members: readonly ClusterMember[], scrapes: number, between: (scrape: number) => void): Promise<void> {
    for (let scrape = 0; scrape < scrapes; scrape++) {
      const pause = new Promise((resolve) => setTimeout(resolve, scrapeMs));
      between(scrape);
      await Promise.all([pause, ...members.map((member) => this.#scrape(member))]);
      this.#scrapes++;
    }
  }

  async #scrape({ name, process }: ClusterMember): Promise<void> {
    const url = `http://${process.endpoint}/metrics`;
    const exposition = await readExposition(url, { timeoutMs: 2000 }).catch(() => undefined);
    this.#add("up", name, exposition === undefined ? 0 : 1);
    if (exposition !== undefined) this.#addAll(exposition, name);
  }

  #addAll(exposition: Exposition, instance: string): void {
    for (const { samples } of exposition.families.values()) {
      for (const [series, value] of samples) {
        if (this.#names.has(series.replace(/\{.*/, ""))) this.#add(series, instance, value);
      }
    }
  }

  #add(series: string, instance: string, value: number): void {
    const [, name = "", labels = ""] = /^([^{]+)(?:\{(.*)\})?$/.exec(series) ?? [];
    const all = [`job="etcd"`, `instance="${instance}"`, ...(labels === "" ? [] : [labels])].join(",");
    const key = `${name}{${all}}`;
    const values = this.#values.get(key) ?? [];
    this.#values.set(key, values);
    while (values.length < this.#scrapes) values.push(missing);
    values.push(String(value));
  }
}
