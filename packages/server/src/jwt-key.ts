/** The port through which a member signs and verifies JSON web tokens. `Env.openJwtKey` opens it. */

export const jwtMethods = [
  "RS256",
  "RS384",
  "RS512",
  "PS256",
  "PS384",
  "PS512",
  "ES256",
  "ES384",
  "ES512",
  "EdDSA",
  "HS256",
  "HS384",
  "HS512",
] as const;

export type JwtMethod = (typeof jwtMethods)[number];

export interface JwtOptions {
  readonly kind: "jwt";
  readonly method: JwtMethod;
  /** The keys are paths of files. A path that was not given is empty. */
  readonly publicKey: string;
  readonly privateKey: string;
  readonly ttlMs: number;
  /** Options that mean nothing. */
  readonly unknown: readonly string[];
}

/** What a token says. Times are seconds since the Unix epoch. */
export interface JwtClaims {
  readonly username: string;
  readonly revision: number;
  readonly exp: number;
}

/** Signs and checks with the key and the method of `--auth-token`. */
export interface JwtKey {
  /** It is undefined when there is only a public key. */
  readonly sign: ((claims: JwtClaims) => Promise<string>) | undefined;
  /** The claims of a token whose signature is right and which is valid at `wallMs`; else undefined. */
  verify(token: string, wallMs: number): Promise<Readonly<Record<string, unknown>> | undefined>;
}
