/**
 * The certificates and keys that flags name. What is wrong with one is said in the words of Go's crypto/tls, before any
 * connection is tried.
 */

import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { badArguments, fileErrorText } from "@etcd-ts/cli";
import type { TlsOptions } from "@etcd-ts/client";

/** Files and switches of a connection over TLS; empty = not given. */
export interface TlsFlags {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
  readonly skipVerify: boolean;
  readonly isInsecure: boolean;
  readonly serverName: string;
}

export function readTls({ cert, key, ca, skipVerify, isInsecure, serverName }: TlsFlags): TlsOptions | undefined {
  const secure = !isInsecure || cert !== "" || key !== "" || ca !== "" || skipVerify;
  if (!secure) return undefined;
  if ((cert === "") !== (key === "")) {
    throw badArguments(`KeyFile and CertFile must both be present[key: ${key}, cert: ${cert}]`);
  }
  return {
    ...(cert === "" ? {} : readPair(cert, key)),
    ca: ca === "" ? undefined : Buffer.from(readAuthorities(ca)),
    insecureSkipVerify: skipVerify,
    requireSubjectAltName: true,
    serverName: serverName === "" ? undefined : serverName,
  };
}

/** Source: Go crypto/tls X509KeyPair. */
function readPair(certificatePath: string, keyPath: string): TlsOptions {
  const [cert, key] = [readText(certificatePath), readText(keyPath)];
  const wrong = whyNoCertificate(blockTypes(cert)) ?? whyNoKey(blockTypes(key));
  if (wrong !== undefined) throw badArguments(`tls: ${wrong}`);
  const privateKey = parsed(() => createPrivateKey(key), "tls: failed to parse private key");
  if (!parseCertificate(cert).checkPrivateKey(privateKey)) {
    throw badArguments("tls: private key does not match public key");
  }
  // Files are read again at each connection, since they may be rotated. A pipe can be read only once.
  const areFiles = [certificatePath, keyPath].every((path) => statSync(path).isFile());
  return areFiles ? { certFile: certificatePath, keyFile: keyPath } : { cert, key };
}

function whyNoCertificate(types: readonly string[]): string | undefined {
  if (types.includes("CERTIFICATE")) return undefined;
  if (types.length === 0) return "failed to find any PEM data in certificate input";
  if (types.length === 1 && types[0]?.endsWith("PRIVATE KEY") === true) {
    return "failed to find certificate PEM data in certificate input, but did find a private key; PEM inputs may have been switched";
  }
  return `failed to find "CERTIFICATE" PEM block in certificate input after skipping PEM blocks of the following types: [${types.join(" ")}]`;
}

function whyNoKey(types: readonly string[]): string | undefined {
  if (types.some((type) => type.endsWith("PRIVATE KEY"))) return undefined;
  if (types.length === 0) return "failed to find any PEM data in key input";
  if (types.length === 1 && types[0] === "CERTIFICATE") {
    return "found a certificate rather than a key in the PEM for the private key";
  }
  return `failed to find PEM block with type ending in "PRIVATE KEY" in key input after skipping PEM blocks of the following types: [${types.join(" ")}]`;
}

/** Anything in the file that is no certificate is refused. Source: etcd client/pkg/tlsutil NewCertPool. */
function readAuthorities(path: string): string {
  const text = readText(path);
  for (const [block, type = ""] of text.matchAll(blockForm)) {
    if (type.endsWith("PRIVATE KEY")) throw badArguments("x509: malformed tbs certificate");
    parseCertificate(block.replaceAll(type, "CERTIFICATE"));
  }
  return text;
}

const blockForm = /-----BEGIN ([^-]+)-----[\s\S]+?-----END \1-----/g;

function blockTypes(text: string): readonly string[] {
  return Array.from(text.matchAll(blockForm), ([, type = ""]) => type);
}

function parseCertificate(text: string): X509Certificate {
  return parsed(() => new X509Certificate(text), "x509: malformed certificate");
}

function parsed<T>(parse: () => T, message: string): T {
  try {
    return parse();
  } catch {
    throw badArguments(message);
  }
}

function readText(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    throw badArguments(fileErrorText(error, path));
  }
}
