/** Reads what a member tells at `/metrics`, in Prometheus' text format. */

export interface Family {
  readonly type: string;
  /** Values by name and labels as printed, e.g. `etcd_x_bucket{le="1"}`. */
  readonly samples: ReadonlyMap<string, number>;
}

export class Exposition {
  readonly families: ReadonlyMap<string, Family>;

  constructor(text: string) {
    const families = new Map<string, { readonly type: string; readonly samples: Map<string, number> }>();
    let samples = new Map<string, number>();
    for (const line of text.split("\n")) {
      const [, name = "", type = ""] = /^# TYPE (\S+) (\S+)/.exec(line) ?? [];
      if (name !== "") {
        samples = new Map();
        families.set(name, { type, samples });
      } else if (line !== "" && !line.startsWith("#")) {
        const end = line.lastIndexOf(" ");
        samples.set(line.slice(0, end), Number(line.slice(end + 1)));
      }
    }
    this.families = families;
  }

  /** The value of a series, 0 when there is none. */
  value(series: string): number {
    const [name = ""] = series.split("{");
    const family = this.families.get(name) ?? this.families.get(name.replace(/_(bucket|count|sum)$/, ""));
    return family?.samples.get(series) ?? 0;
  }
}

export async function readExposition(url: string, { timeoutMs = 30_000 } = {}): Promise<Exposition> {
  const response = await fetch(url, { signal: AbortSignal.timeout(timeoutMs) });
  if (response.status !== 200) throw new Error(`${url} responded with ${response.status}`);
  return new Exposition(await response.text());
}
