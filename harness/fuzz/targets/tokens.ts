/** What callers show to prove who they are: JSON web tokens, and simple ones. */

import { createHmac } from "node:crypto";
import { readFileSync } from "node:fs";
import { createNodeEnv, JwtTokens, SimpleTokens } from "@etcd-ts/server/internal";
import type { SeededRandom } from "../random-messages.js";
import type { FuzzTarget } from "../target.js";

/** Any file serves as a secret. */
const keyFile = import.meta.filename;
const secret = readFileSync(keyFile);
const env = createNodeEnv({ logLevel: "fatal" });
const options = { kind: "jwt", method: "HS256", publicKey: "", privateKey: keyFile, ttlMs: 1000, unknown: [] } as const;
const jwt = new JwtTokens(await env.openJwtKey(options), env.clock, options.ttlMs);
const simple = new SimpleTokens(env, 0);

const headers = [
  '{"alg":"HS256","typ":"JWT"}',
  '{"alg":"none"}',
  '{"alg":"HS256","crit":["exp"],"exp":1}',
  '{"alg":"RS256","jwk":{"kty":"RSA"}}',
  '{"alg":"HS256","b64":false,"crit":["b64"]}',
];
const claims = [
  '{"username":"root","revision":1,"exp":99999999999}',
  '{"username":"root","revision":-1.5e300}',
  '{"username":["root"],"revision":"1","exp":"x","nbf":0}',
  '{"username":"","revision":1,"exp":1e400}',
];

function signatureOf(signed: string): string {
  return createHmac("sha256", secret).update(signed).digest("base64url");
}

function drawToken(random: SeededRandom): string {
  if (random.chance(5)) return `abcdefghijklmnop.${random.below(1000)}`;
  const parts = [random.pick(headers), random.pick(claims)];
  const signed = parts.map((part) => Buffer.from(part).toString("base64url")).join(".");
  return `${signed}.${signatureOf(signed)}`;
}

/** Some are signed behind their damage, so that it gets past the signature. Taken without a right one, a token is forged. */
export const tokens: FuzzTarget = {
  sample: (random) => Buffer.from(drawToken(random)),
  async decode(input, random) {
    let token = Buffer.from(input).toString("latin1");
    if (random.chance(2)) {
      const signed = token.split(".", 2).join(".");
      token = `${signed}.${signatureOf(signed)}`;
    }
    for (const kind of [jwt, simple]) {
      await new Promise<void>((done) => kind.learn(token, (_index, reached) => reached(true), done));
    }
    const end = token.lastIndexOf(".");
    const isSigned =
      Buffer.from(token.slice(end + 1), "base64url").toString("base64url") === signatureOf(token.slice(0, end));
    if (simple.find(token, 1) !== undefined) throw new Error("a simple token was taken that nobody has issued");
    if (jwt.find(token) !== undefined && !isSigned) throw new Error("a token was taken that nobody has signed");
  },
};
