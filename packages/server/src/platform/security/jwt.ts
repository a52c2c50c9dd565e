import { createPrivateKey, createPublicKey, type KeyObject } from "node:crypto";
import { readFileSync } from "node:fs";
import type { JwtKey, JwtMethod, JwtOptions } from "../../jwt-key.js";

/** What a key must be, by method; the curves by OpenSSL's names. */
const keyKinds: Readonly<Record<Exclude<JwtMethod, `HS${string}`>, string>> = {
  RS256: "rsa",
  RS384: "rsa",
  RS512: "rsa",
  PS256: "rsa",
  PS384: "rsa",
  PS512: "rsa",
  ES256: "prime256v1",
  ES384: "secp384r1",
  ES512: "secp521r1",
  EdDSA: "ed25519",
};
/** Shorter ones are not taken by the library, nor by RFC 7518. */
const rsaBitsMin = 2048;

/**
 * Reads the keys of `--auth-token jwt,…`. Throws an error that says what is wrong with them, in etcd's words where it has
 * some.
 *
 * Source: etcd server/auth/options.go.
 */
export async function openJwtKey({ method, publicKey, privateKey }: JwtOptions): Promise<JwtKey> {
  const privatePem = privateKey === "" ? undefined : readFileSync(privateKey);
  const publicPem = publicKey === "" ? undefined : readFileSync(publicKey);
  if (method === "HS256" || method === "HS384" || method === "HS512") {
    if (privatePem === undefined || privatePem.length === 0) throw new Error("auth: missing key data");
    const secret = new Uint8Array(privatePem);
    return jwtKey(method, secret, secret);
  }
  const signing = privatePem === undefined ? undefined : createPrivateKey(privatePem);
  const own = signing === undefined ? undefined : createPublicKey(signing);
  const given = publicPem === undefined ? undefined : createPublicKey(publicPem);
  for (const key of [own, given]) if (key !== undefined) checkKind(key, method, keyKinds[method]);
  const checking = own ?? given;
  if (checking === undefined) throw new Error("auth: missing key data");
  if (given !== undefined && !given.equals(checking)) throw new Error("auth: public and private keys don't match");
  return jwtKey(method, signing, checking);
}

function checkKind(key: KeyObject, method: string, kind: string): void {
  const { namedCurve, modulusLength = rsaBitsMin } = key.asymmetricKeyDetails ?? {};
  const found = namedCurve ?? key.asymmetricKeyType;
  if (found !== kind) throw new Error(`${method} needs a key of the kind ${kind}, not ${found}`);
  if (modulusLength < rsaBitsMin)
    throw new Error(
      `${method} needs a key of ${rsaBitsMin} bits at least, and that of --auth-token has ${modulusLength}`,
    );
}

/** The library is loaded by who uses it only. */
async function jwtKey(
  method: JwtMethod,
  signing: KeyObject | Uint8Array | undefined,
  checking: KeyObject | Uint8Array,
): Promise<JwtKey> {
  const { jwtVerify, SignJWT } = await import("jose");
  return {
    sign:
      signing === undefined
        ? undefined
        : (claims) => new SignJWT({ ...claims }).setProtectedHeader({ alg: method, typ: "JWT" }).sign(signing),
    verify: async (token, wallMs) => {
      try {
        const { payload } = await jwtVerify(token, checking, { algorithms: [method], currentDate: new Date(wallMs) });
        return payload;
      } catch {
        return undefined;
      }
    },
  };
}
