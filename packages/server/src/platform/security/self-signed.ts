/** The certificates of `--auto-tls` and `--peer-auto-tls`: made at the first start, and used again at the next ones. */

import { existsSync, statSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { MemberConfig, TlsFiles } from "../../config/member-config.js";
import type { Logger } from "../../env.js";
import { makeDirectories } from "../disk/disk.js";
import { loadCertificateIssuer } from "./load-issuer.js";

const yearMs = 365 * 24 * 60 * 60 * 1000;

/**
 * The configuration with certificates wherever they are to be made here. Source: etcd embed/config.go, ClientSelfCert.
 */
export async function withSelfSigned(config: MemberConfig, logger: Logger): Promise<MemberConfig> {
  const files = async (role: "client" | "peer", given: TlsFiles, urls: readonly Place[]): Promise<TlsFiles> => {
    if (!given.autoTls) return given;
    if (given.certFile !== "" || given.keyFile !== "") {
      logger.log("warn", `ignoring ${role} auto TLS since certs given`);
      return given;
    }
    if (given.clientCertAuth || given.trustedCaFile !== "") {
      logger.log("warn", `${role} certificates are not verified with auto TLS`);
    }
    return selfSignedFiles(
      given,
      join(config.dataDir, "fixtures", role),
      urls,
      config.selfSignedCertValidityYears,
      logger,
    );
  };
  const clientUrls = [...config.listenClientUrls, ...config.listenClientHttpUrls];
  return {
    ...config,
    clientTls: await files("client", config.clientTls, clientUrls),
    peerTls: await files("peer", config.peerTls, config.listenPeerUrls),
  };
}

/** A full disk leaves an empty file. */
function hasContent(path: string): boolean {
  return existsSync(path) && statSync(path).size > 0;
}

interface Place {
  readonly host: string;
}

/** `given` with a certificate for these hosts, which is in `directory` or is made there. */
export async function selfSignedFiles(
  given: TlsFiles,
  directory: string,
  urls: readonly Place[],
  years: number,
  logger: Logger,
): Promise<TlsFiles> {
  const certFile = resolve(directory, "cert.pem");
  const keyFile = resolve(directory, "key.pem");
  if (!hasContent(certFile) || !hasContent(keyFile)) {
    await makeDirectories(directory);
    const now = Date.now();
    const notAfter = now + years * yearMs;
    const date = new Date(notAfter).toISOString();
    logger.log("warn", "automatically generate certificates", { "certificate-validity-bound-not-after": date });
    const { issueCertificate } = await loadCertificateIssuer();
    const { certificate, key } = issueCertificate({
      issuer: { organization: "etcd" },
      subject: { organization: "etcd" },
      notBeforeMs: now,
      notAfterMs: notAfter,
      hosts: urls.map(({ host }) => host),
      isAuthority: true,
      keyUsages: ["digitalSignature", "keyEncipherment", "revocationListSignature"],
      roles: ["server"],
    });
    writeFileSync(certFile, certificate, { mode: 0o644 });
    logger.log("info", "created cert file", { path: certFile });
    writeFileSync(keyFile, key, { mode: 0o600 });
    logger.log("info", "created key file", { path: keyFile });
  }
  return {
    ...given,
    certFile,
    keyFile,
    clientCertFile: certFile,
    clientKeyFile: keyFile,
    isSelfSigned: true,
    // As etcd: what was said of the other side's certificates does not hold.
    clientCertAuth: false,
    trustedCaFile: "",
    crlFile: "",
    allowedCommonNames: [],
    allowedHostnames: [],
  };
}
