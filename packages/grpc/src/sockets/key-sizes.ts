/** Makes OpenSSL take the keys that Go takes, on every version of Node. */

import type { SecureContextOptions } from "node:tls";
import * as tls from "node:tls";

/**
 * Returns the options with OpenSSL's security level 1, which allows RSA keys of 1,024 bits. It is the default of Node 20,
 * whereas Node 24 has level 2. The level can only be set in the list of ciphers, where one that the operator has given to
 * `node --tls-cipher-list` stays. Level 1 would also allow small Diffie-Hellman groups, and Go has no such suites.
 * Source: SSL_CTX_set_security_level(3).
 */
export function withGoKeySizes<Options extends SecureContextOptions>(options: Options): Options {
  // Bun and Electron have BoringSSL, which reports an earlier version and has no levels.
  if (Number.parseInt(process.versions.openssl, 10) < 3) return options;
  const ciphers = options.ciphers ?? tls.DEFAULT_CIPHERS;
  if (ciphers.includes("@SECLEVEL")) return options;
  if (!ciphers.split(":").every((name) => /^!?TLS_/.test(name)))
    return { ...options, ciphers: `${ciphers}:!kDHE:@SECLEVEL=1` };
  // Node turns TLS 1.2 off for a list without any of its ciphers, but OpenSSL takes a level only beside one of them.
  return { ...options, ciphers: `${ciphers}:HIGH:@SECLEVEL=1`, minVersion: "TLSv1.3" };
}
