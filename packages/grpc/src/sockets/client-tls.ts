/** The TLS options of a client, from PEM text or from files that may be rotated while it runs. */
import { readFileSync } from "node:fs";
import { clientContexts } from "./client-chain.js";
import type { DialTls } from "./dial.js";
import { TrustStore } from "./x509/trust.js";

/** As `TlsOptions` of the SDK, which documents the fields. */
export interface ClientTlsSettings {
  readonly ca?: string | Uint8Array | undefined;
  readonly cert?: string | Uint8Array | undefined;
  readonly key?: string | Uint8Array | undefined;
  readonly caFile?: string | undefined;
  readonly certFile?: string | undefined;
  readonly keyFile?: string | undefined;
  readonly serverName?: string | undefined;
  readonly insecureSkipVerify?: boolean | undefined;
  readonly requireSubjectAltName?: boolean | undefined;
}

/**
 * Returns a function that gives the options for a new connection. It reads the files again each time. While they are
 * unreadable or do not belong together, as in the middle of a rotation, it gives the last good options; without any, it
 * throws.
 */
export function clientTlsSource(settings: ClientTlsSettings = {}): () => DialTls {
  let last: { readonly contents: string; readonly options: DialTls } | undefined;
  return () => {
    try {
      const ca = pemOf(settings.caFile, settings.ca);
      const cert = pemOf(settings.certFile, settings.cert);
      const key = pemOf(settings.keyFile, settings.key);
      const contents = JSON.stringify([ca, cert, key]);
      if (last?.contents === contents) return last.options;
      const options: DialTls = {
        ...clientContexts({ ca, cert, key }),
        trust: new TrustStore(ca),
        expectedHost: settings.serverName || undefined,
        acceptsCommonName: settings.requireSubjectAltName !== true,
        ...(settings.insecureSkipVerify === true && { rejectUnauthorized: false }),
      };
      last = { contents, options };
    } catch (error) {
      if (last === undefined) throw error;
    }
    return last.options;
  };
}

function pemOf(path: string | undefined, given: string | Uint8Array | undefined): string | undefined {
  if (path === undefined || path === "") {
    // Node takes an empty text for none, and would trust its own authorities in place of an empty file's.
    return given === undefined || given === "" ? undefined : `${Buffer.from(given).toString()}\n`;
  }
  const text = readFileSync(path, "utf8");
  // A file that is being rewritten in place is empty for a moment.
  if (text.trim() === "") throw new Error(`${path} is empty`);
  return text;
}
