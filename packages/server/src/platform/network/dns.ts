import { systemResolver } from "@etcd-ts/grpc";
import type { Dns } from "../../env.js";

/** The hosts file and the name servers of this machine. A lookup does not keep the process alive. */
export const nodeDns: Dns = {
  services: (name) => systemResolver.services(name),
  addresses: (host) => systemResolver.addresses(host),
  names: (address) => systemResolver.names(address),
};
