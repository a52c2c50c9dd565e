import { X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { Authority } from "../../../../../../harness/certificates/authority.js";
import { TrustStore } from "../trust.js";

it("trusts Node's built-in authorities only while no variable replaces the system's", () => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-ts-trust-"));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(directory, { recursive: true });
  });
  const [own, builtIn] = ["own", "built-in"].map((name) => new Authority(directory, name));
  /** OpenSSL has accepted the server, as it does for one of Node's authorities. */
  const verify = (authority) => {
    const { raw } = new X509Certificate(readFileSync(authority.sign("server").certificate));
    const socket = { authorized: true, getPeerCertificate: () => ({ raw }), getPeerX509Certificate() {} };
    return new TrustStore(undefined).verify(socket, "server")?.message;
  };
  vi.stubEnv("SSL_CERT_FILE", "").stubEnv("SSL_CERT_DIR", "");
  expect(verify(builtIn)).toBeUndefined();
  vi.stubEnv("SSL_CERT_FILE", own.certificate).stubEnv("SSL_CERT_DIR", join(directory, "none"));
  expect(verify(builtIn)).toContain("unknown authority");
  expect(verify(own)).toBeUndefined();
});
