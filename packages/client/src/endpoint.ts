/** Endpoints as etcd's clients write them. Source: etcd client/v3/internal/endpoint/endpoint.go. */

export interface Endpoint {
  /** The endpoint as it was given. */
  readonly text: string;
  readonly target: { readonly host: string; readonly port: number } | { readonly path: string };
  /** Whether it uses TLS; undefined leaves that to the client's options. */
  readonly secure: boolean | undefined;
}

/** Where etcd's clients look when no port is given. */
const defaultPort = 2379;

/** Reads `host:port`, `http://…`, `https://…`, `unix://path` or `unixs://path`. Throws TypeError for anything else. */
export function parseEndpoint(text: string): Endpoint {
  const [, written, rest] = /^(?:([a-z]+):(?:\/\/)?(?!\d+$))?(.*)$/i.exec(text) ?? [];
  const address = rest ?? "";
  const scheme = written?.toLowerCase();
  switch (scheme) {
    case "unix":
    case "unixs":
      if (address === "") break;
      return { text, target: { path: address }, secure: scheme === "unixs" };
    case undefined:
      return { text, target: hostAndPort(text, address), secure: undefined };
    case "http":
    case "https":
      return { text, target: hostAndPort(text, authorityOf(address)), secure: scheme === "https" };
  }
  throw invalid(text, "is not host:port, nor an http, https, unix or unixs URL");
}

/** Errors end up in logs, so they show an endpoint without the parts that may hold a password. */
export function shownEndpoint(text: string): string {
  // Such an `@` may be in a query's password, or follow a user's.
  if (/[?#].*@/s.test(text)) return "***";
  return text.replace(/^([a-z]+:\/\/)?.*@/is, "$1***@").replace(/([?#]).*/s, "$1***");
}

function invalid(text: string, why: string): TypeError {
  const shown = shownEndpoint(String(text));
  const advice = shown.includes("***") ? "; give the user and the password as credentials, not in the endpoint" : "";
  return new TypeError(`endpoint ${JSON.stringify(shown)} ${why}${advice}`);
}

/** In a URL, the `%` before the zone of an IPv6 address is escaped. Source: RFC 6874. */
function authorityOf(address: string): string {
  return address.replace(/\/.*$/, "").replace(/%25(?=[^\]]+\])/, "%");
}

function hostAndPort(text: string, address: string): { host: string; port: number } {
  const match = /^(?:\[([0-9a-f:.]+(?:%[\w.-]+)?)\]|([^:/@?#[\]\s]+))(?::(\d{1,5}))?$/i.exec(address);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3] ?? defaultPort);
  if (host === undefined || port > 65_535) throw invalid(text, "is not host:port");
  return { host, port };
}
