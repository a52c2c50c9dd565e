/**
 * Why a TLS handshake failed, in Go's words: those are what people find when they search for them, while OpenSSL's name
 * its own functions. Source: Go crypto/tls alert.go, handshake_server.go.
 */

/** The texts are indexed by OpenSSL's reason. */
const own: Readonly<Record<string, string>> = {
  "http request": "tls: first record does not look like a TLS handshake",
  "wrong version number": "tls: first record does not look like a TLS handshake",
  "packet length too long": "tls: first record does not look like a TLS handshake",
  "unsupported protocol": "tls: client offered only unsupported versions",
  "no shared cipher": "tls: no cipher suite supported by both client and server",
};

/** These are the alerts that the other side can send, under OpenSSL's names. */
const alerts: Readonly<Record<string, string>> = {
  "bad certificate": "bad certificate",
  "certificate expired": "expired certificate",
  "certificate required": "certificate required",
  "certificate revoked": "revoked certificate",
  "certificate unknown": "unknown certificate",
  "decrypt error": "error decrypting message",
  "handshake failure": "handshake failure",
  "internal error": "internal error",
  "protocol version": "protocol version not supported",
  "unknown ca": "unknown certificate authority",
  "unsupported certificate": "unsupported certificate",
};

/** An error of Node's TLS, as its server tells it. */
export function handshakeFault(error: Error & { readonly code?: unknown; readonly reason?: unknown }): string {
  if (error.code === "ECONNRESET") return "EOF";
  const reason = typeof error.reason === "string" ? error.reason : "";
  const alert = /alert (.+)$/.exec(reason)?.[1];
  if (alert !== undefined) return `remote error: tls: ${alerts[alert] ?? alert}`;
  return own[reason] ?? error.message;
}
