import { networkInterfaces, totalmem } from "node:os";
import { cgroupMemoryLimit } from "./cgroup-memory.js";

let memoryBytesFound: number | undefined;

/** Bytes of memory that this process may use: the machine's, or its container's, as at the first call. */
export function memoryBytes(): number {
  memoryBytesFound ??= Math.min(cgroupMemoryLimit(), totalmem());
  return memoryBytesFound;
}

/** First address of this host that others can reach; undefined when there is none. */
export function defaultHost(): string | undefined {
  for (const addresses of Object.values(knownInterfaces())) {
    const found = addresses?.find((address) => !address.internal && address.family === "IPv4");
    if (found !== undefined) return found.address;
  }
  return undefined;
}

/** Listing them needs a netlink socket, which systemd's `RestrictAddressFamilies=` often forbids. etcd also goes on without. */
function knownInterfaces(): ReturnType<typeof networkInterfaces> {
  try {
    return networkInterfaces();
  } catch {
    return {};
  }
}
