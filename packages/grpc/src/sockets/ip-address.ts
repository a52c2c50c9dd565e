/** IP addresses as values: one address has many spellings, and sockets on `::` report IPv4 peers in IPv6 form. */
import { isIP } from "node:net";
import { networkInterfaces } from "node:os";

/** The 4 or 16 bytes of an address, 4 for an IPv4-mapped one; undefined for other text. A zone is ignored. */
export function addressBytes(text: string): Uint8Array | undefined {
  const family = isIP(text);
  if (family === 0) return undefined;
  if (family === 4) return Uint8Array.from(text.split("."), Number);
  // A URL has hexadecimal groups only, with at most one gap.
  const [before = [], after = []] = urlForm(text.replace(/%.*/, ""))
    .split("::")
    .map((part) => (part === "" ? [] : part.split(":").map((group) => Number.parseInt(group, 16))));
  const groups = [...before, ...new Array<number>(8 - before.length - after.length).fill(0), ...after];
  return unmapped(Uint8Array.from(groups.flatMap((group) => [group >> 8, group & 0xff])));
}

/** The canonical text of 4 or 16 bytes. Source: RFC 5952. */
export function addressText(bytes: Uint8Array): string {
  const address = unmapped(bytes);
  if (address.length === 4) return address.join(".");
  const digits = Buffer.from(address).toString("hex");
  return urlForm(digits.replace(/.{4}(?=.)/g, "$&:"));
}

/** The canonical text of an address, with its zone. Text that is not an address is returned as it is. */
export function canonicalAddress(text: string): string {
  if (!text.includes(":")) return text;
  const bytes = addressBytes(text);
  return bytes === undefined ? text : addressText(bytes) + (/%.*/.exec(text)?.[0] ?? "");
}

/** A zone may be the index of an interface, as in Go. Node's sockets take only its name. Other hosts are returned as they are. */
export function withNamedZone(host: string): string {
  return host.replace(/(?<=:.*%)\d+$/, (index) => {
    const isMeant = ({ scopeid }: { readonly scopeid?: number | undefined }): boolean => scopeid === Number(index);
    return Object.entries(networkInterfaces()).find(([, addresses]) => addresses?.some(isMeant))?.[0] ?? index;
  });
}

/** `host:port`, with brackets around an IPv6 address. */
export function joinHostPort(host: string, port: number | string): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

function urlForm(ipv6: string): string {
  return new URL(`http://[${ipv6}]`).hostname.slice(1, -1);
}

/** The 4 bytes of an IPv4-mapped address; any other as it is. */
export function unmapped(bytes: Uint8Array): Uint8Array {
  const isMapped = bytes.length === 16 && bytes.subarray(0, 12).every((byte, i) => byte === (i < 10 ? 0 : 0xff));
  return isMapped ? bytes.subarray(12) : bytes;
}
