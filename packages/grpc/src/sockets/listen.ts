/** Binds listening sockets as Go's `net.Listen` does: an unspecified address stands for both address families. */
import type { ListenOptions, Server } from "node:net";
import { systemResolver } from "./dns/resolver.js";
import { canonicalAddress } from "./ip-address.js";
import { inForeground } from "./long-timer.js";

/** The system has no IPv6, or the process may not use it. Native modules report the text instead of the code. */
const withoutIpv6 =
  /EAFNOSUPPORT|EPROTONOSUPPORT|EADDRNOTAVAIL|EPERM|EACCES|ENOTSUP|EINVAL|not supported|not available|cannot assign/i;

/**
 * Calls `bind` with the address that `host` stands for. For "", `0.0.0.0` and `::` that is `::`, which also accepts
 * IPv4, or `0.0.0.0` where IPv6 is off. A name stands for its IPv4 address if it has one.
 */
export async function bindHost<Bound>(host: string, bind: (address: string) => Bound | Promise<Bound>): Promise<Bound> {
  const bare = host.replace(/^\[(.*)\]$/, "$1");
  const [address = bare] = bare === "" ? [] : await inForeground(systemResolver.addresses(bare));
  if (!isUnspecified(address)) return bind(address);
  try {
    return await bind("::");
  } catch (error) {
    if (!withoutIpv6.test(String(error))) throw error;
    return bind("0.0.0.0");
  }
}

/** Whether a listener on this host accepts connections to every address of the machine. */
export function isUnspecified(host: string): boolean {
  return ["", "0.0.0.0", "::"].includes(canonicalAddress(host));
}

/** `server.listen` as a promise, which rejects with the system's error. The server can be tried again then. */
export function listen(server: Server, options: ListenOptions & { readonly fd?: number }): Promise<void> {
  return new Promise((resolve, reject) => {
    const onListening = (): void => {
      server.off("error", onError);
      resolve();
    };
    const onError = (error: Error): void => {
      server.off("listening", onListening);
      reject(error);
    };
    server.once("error", onError).once("listening", onListening).listen(options);
  });
}
