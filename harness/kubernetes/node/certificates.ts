/**
 * A certificate authority with keys on the curve P-256, as the chart asks of cert-manager, or with RSA-2048 keys. The other
 * tests' authority uses P-521, whose handshakes cost so much more that a dozen members on a busy machine do not finish them in time.
 */

import { execFileSync } from "node:child_process";
import { isIP } from "node:net";
import { join } from "node:path";

export interface KeyPairFiles {
  readonly certificate: string;
  readonly key: string;
}

const keyKinds = { ec: "ec -pkeyopt ec_paramgen_curve:P-256", rsa: "rsa:2048" } as const;

export class OpensslAuthority {
  /** The path of its own certificate, by default `ca.crt`. */
  readonly certificate: string;
  readonly #directory: string;
  readonly #name: string;
  readonly #keyKind: keyof typeof keyKinds;

  constructor(directory: string, keyKind: keyof typeof keyKinds = "ec", name = "ca") {
    this.#name = name;
    this.#keyKind = keyKind;
    this.#directory = directory;
    this.certificate = this.#issue(name, ["basicConstraints=critical,CA:TRUE", "keyUsage=keyCertSign"], []).certificate;
  }

  /** Writes `NAME.crt` and `NAME.key`, for a server and a client with the common name `name`. */
  sign(name: string, hosts: readonly string[] = ["127.0.0.1"]): KeyPairFiles {
    const names = hosts.map((host) => `${isIP(host) ? "IP" : "DNS"}:${host}`);
    const extensions = [`subjectAltName=${names.join()}`, "extendedKeyUsage=serverAuth,clientAuth"];
    return this.#issue(name, extensions, ["-CA", `${this.#name}.crt`, "-CAkey", `${this.#name}.key`]);
  }

  #issue(name: string, extensions: readonly string[], issuer: readonly string[]): KeyPairFiles {
    const [certificate, key] = [join(this.#directory, `${name}.crt`), join(this.#directory, `${name}.key`)];
    const request = `req -x509 -config /dev/null -days 365 -noenc -newkey ${keyKinds[this.#keyKind]}`.split(" ");
    const own = ["-subj", `/CN=${name}`, "-out", certificate, "-keyout", key];
    const added = extensions.flatMap((extension) => ["-addext", extension]);
    execFileSync("openssl", [...request, ...own, ...added, ...issuer], { cwd: this.#directory, stdio: "pipe" });
    return { certificate, key };
  }
}
