/**
 * The fatal alert that tells the other end why its certificate is refused. Node lets every handshake finish and cannot
 * send an alert afterwards, so the record is built here and written to the TCP socket in place of our next record. That
 * is only possible while `secureConnection` or `secureConnect` is being emitted. Source: RFC 8446 §5.2, §6 and §7.
 */
import { type CipherGCMTypes, createCipheriv, createHmac } from "node:crypto";
import type { TLSSocket } from "node:tls";

const alertCodes = {
  badCertificate: 42,
  certificateExpired: 45,
  unknownAuthority: 48,
  certificateRequired: 116,
} as const;
export type TlsAlert = keyof typeof alertCodes;

const handshakeFailure = 40;
const fatal = 2;
const contentType = { alert: 21, applicationData: 23 } as const;
const nonceBytes = 12;
const tagBytes = 16;

const suites: Readonly<Record<string, { cipher: string; hash: string; keyBytes: number }>> = {
  TLS_AES_128_GCM_SHA256: { cipher: "aes-128-gcm", hash: "sha256", keyBytes: 16 },
  TLS_AES_256_GCM_SHA384: { cipher: "aes-256-gcm", hash: "sha384", keyBytes: 32 },
  TLS_CHACHA20_POLY1305_SHA256: { cipher: "chacha20-poly1305", hash: "sha256", keyBytes: 32 },
};

/** A server's next record is its first application record, and a client's is its first encrypted handshake record. */
const secretLabels = { server: "SERVER_TRAFFIC_SECRET_0", client: "CLIENT_HANDSHAKE_TRAFFIC_SECRET" } as const;

/** The secret that the alert of `sender` is encrypted with, if this line of the `keylog` event has it. */
export function alertSecret(line: Buffer, sender: "client" | "server"): Buffer | undefined {
  const [label, , secret = ""] = line.toString("latin1").trim().split(" ");
  return label === secretLabels[sender] ? Buffer.from(secret, "hex") : undefined;
}

/** Undefined when the connection's cipher is not known here. Before TLS 1.3, only a server can send the record. */
export function alertRecord(socket: TLSSocket, alert: TlsAlert, secret: Buffer | undefined): Buffer | undefined {
  if (socket.getProtocol() !== "TLSv1.3") {
    // The server's ChangeCipherSpec has not been sent yet, so the record is plain.
    const code = alert === "certificateRequired" ? handshakeFailure : alertCodes[alert];
    return Buffer.of(contentType.alert, 3, 3, 0, 2, fatal, code);
  }
  const suite = suites[socket.getCipher().standardName];
  if (suite === undefined || secret === undefined) return undefined;
  // HKDF-Expand-Label, of which one block is enough.
  const derive = (label: string, length: number): Buffer => {
    const info = [0, length, label.length + 6, ...Buffer.from(`tls13 ${label}`), 0];
    return createHmac(suite.hash, secret)
      .update(Buffer.of(...info, 1))
      .digest()
      .subarray(0, length);
  };
  const content = Buffer.of(fatal, alertCodes[alert], contentType.alert);
  const header = Buffer.of(contentType.applicationData, 3, 3, 0, content.length + tagBytes);
  // The first record under a key has the sequence number 0, so its nonce is the IV.
  const cipher = createCipheriv(
    suite.cipher as CipherGCMTypes,
    derive("key", suite.keyBytes),
    derive("iv", nonceBytes),
    {
      authTagLength: tagBytes,
    },
  );
  cipher.setAAD(header);
  return Buffer.concat([header, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
}
