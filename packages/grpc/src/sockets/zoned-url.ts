/**
 * URLs whose IPv6 address has a zone, such as `http://[fe80::1%25eth0]:2379`. Go takes them (RFC 6874), and `URL` does not.
 */

/** The `%` is not escaped in a URL that was made of `host:port`. */
const zonePattern = /^([a-z]+:\/\/(?:[^/?#]*@)?\[[\da-f:.]+)%(?:25)?([\w.~-]+)(?=\])/i;

/**
 * Works like `URL`, and keeps the zone, also that of the base. `hostname` has it after a plain `%`, so Node's `request` and
 * `get` connect to the right interface. `host` lacks it, as the header `Host` must. Do not change the parts of such a URL.
 */
export class ZonedUrl extends URL {
  constructor(input: string | URL, base?: string | URL) {
    super(withoutZone(input), base && withoutZone(base));
    const hasHostOfBase = base !== undefined && this.hostname === new URL(withoutZone(base)).hostname;
    const zone = zoneOf(input) ?? (hasHostOfBase ? zoneOf(base) : undefined);
    if (zone === undefined) return;
    Object.defineProperties(this, {
      hostname: { value: this.hostname.replace("]", `%${zone}]`) },
      origin: { value: this.origin.replace("]", `%25${zone}]`) },
      href: { value: this.href.replace("]", `%25${zone}]`) },
    });
  }

  static override canParse(input: string): boolean {
    return URL.canParse(withoutZone(input));
  }

  override toString(): string {
    return this.href;
  }
}

function zoneOf(url: string | URL): string | undefined {
  return zonePattern.exec(String(url))?.[2];
}

function withoutZone(url: string | URL): string {
  return String(url).replace(zonePattern, "$1");
}
