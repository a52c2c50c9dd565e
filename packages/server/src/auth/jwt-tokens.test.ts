import { generateKeyPairSync } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SignJWT } from "jose";
import { afterAll, describe, expect, test } from "vitest";
import { type JwtMethod, jwtMethods } from "../jwt-key.js";
import { openJwtKey } from "../platform/security/jwt.js";
import { JwtTokens } from "./jwt-tokens.js";

const directory = mkdtempSync(join(tmpdir(), "etcd-ts-jwt-"));
afterAll(() => rmSync(directory, { recursive: true }));

const pem = { type: "pkcs8", format: "pem" } as const;
const publicPem = { type: "spki", format: "pem" } as const;
const pairs = {
  rsa: generateKeyPairSync("rsa", { modulusLength: 2048 }),
  p256: generateKeyPairSync("ec", { namedCurve: "P-256" }),
  p384: generateKeyPairSync("ec", { namedCurve: "P-384" }),
  p521: generateKeyPairSync("ec", { namedCurve: "P-521" }),
  ed25519: generateKeyPairSync("ed25519"),
};
const file = (name: string): string => join(directory, name);
for (const [name, { privateKey, publicKey }] of Object.entries(pairs)) {
  writeFileSync(file(name), privateKey.export(pem));
  writeFileSync(file(`${name}.pub`), publicKey.export(publicPem));
}
const secret = "a secret that is long enough for every method, which is 64 bytes";
writeFileSync(file("secret"), secret);

function keyOf(method: JwtMethod): string {
  if (method.startsWith("HS")) return "secret";
  if (method === "EdDSA") return "ed25519";
  return { ES256: "p256", ES384: "p384", ES512: "p521" }[method as "ES256"] ?? "rsa";
}

const options = { kind: "jwt", ttlMs: 60_000, unknown: [], publicKey: "" } as const;
let wallMs = 1_700_000_000_000;
const clock = { now: () => 0, wallTime: () => wallMs, setTimer: () => ({ cancel: () => {} }), defer: queueMicrotask };

async function tokensOf(method: JwtMethod, privateKey: string, publicKey = ""): Promise<JwtTokens> {
  return new JwtTokens(await openJwtKey({ ...options, method, privateKey, publicKey }), clock, options.ttlMs);
}

/** Who a token stands for, once it was checked. */
async function userOf(tokens: JwtTokens, token: string): Promise<unknown> {
  await new Promise<void>((done) => tokens.learn(token, () => {}, done));
  return tokens.find(token);
}

describe("JSON web tokens", () => {
  test.each(jwtMethods)("%s", async (method) => {
    const tokens = await tokensOf(method, file(keyOf(method)));
    const issued = await tokens.issue({ username: "u", authRevision: 5 });
    const token = "token" in issued ? issued.token : "";
    expect(await userOf(tokens, token)).toEqual({ username: "u", authRevision: 5 });
    expect(await userOf(tokens, `${token.slice(0, -4)}AAAA`)).toBeUndefined();
    // Who has checked it once does not check it again, until it ends.
    wallMs += options.ttlMs;
    expect(tokens.find(token)).toBeUndefined();
    expect(await userOf(tokens, token)).toBeUndefined();
  });

  test("one that many calls bring at once is checked once", async () => {
    const key = await openJwtKey({ ...options, method: "HS256", privateKey: file("secret") });
    let checks = 0;
    const verify: typeof key.verify = (token, wallMs) => {
      checks++;
      return key.verify(token, wallMs);
    };
    const tokens = new JwtTokens({ ...key, verify }, clock, options.ttlMs);
    const issued = await tokens.issue({ username: "u", authRevision: 5 });
    const token = "token" in issued ? issued.token : "";
    const users = await Promise.all(Array.from({ length: 100 }, () => userOf(tokens, token)));
    expect(users).toEqual(users.map(() => ({ username: "u", authRevision: 5 })));
    expect(checks).toBe(1);
    // Nobody knows a wrong one better the second time.
    await userOf(tokens, "wrong");
    await userOf(tokens, "wrong");
    expect(checks).toBe(3);
  });

  test("can be checked, but not made, with a public key alone", async () => {
    const signing = await tokensOf("ES256", file("p256"));
    const checking = await tokensOf("ES256", "", file("p256.pub"));
    const issued = await signing.issue({ username: "u", authRevision: 5 });
    expect(await userOf(checking, "token" in issued ? issued.token : "")).toEqual({ username: "u", authRevision: 5 });
    expect(await checking.issue({ username: "u", authRevision: 5 })).toEqual({ refusal: "verifyOnly" });
  });

  test("must say who and at which revision, by the method that was chosen", async () => {
    const tokens = await tokensOf("HS256", file("secret"));
    const make = (claims: Record<string, unknown>, alg = "HS256"): Promise<string> =>
      new SignJWT(claims).setProtectedHeader({ alg }).sign(new TextEncoder().encode(secret));
    expect(await userOf(tokens, await make({ username: "u", revision: 1 }))).toEqual({
      username: "u",
      authRevision: 1,
    });
    expect(await userOf(tokens, await make({ username: "u", revision: 1 }, "HS512"))).toBeUndefined();
    expect(await userOf(tokens, await make({ username: "u" }))).toBeUndefined();
    expect(await userOf(tokens, await make({ username: 1, revision: 1 }))).toBeUndefined();
    expect(await userOf(tokens, await make({ username: "u", revision: 1, nbf: wallMs / 1000 + 60 }))).toBeUndefined();
    expect(await userOf(tokens, "x".repeat(10_000))).toBeUndefined();
  });

  test.each([
    ["no key", "RS256", "", "", "auth: missing key data"],
    ["no secret", "HS256", "", "rsa.pub", "auth: missing key data"],
    ["keys that do not match", "ES256", "p256", "p384.pub", "ES256 needs a key of the kind prime256v1, not secp384r1"],
    ["a key of another kind", "RS256", "p256", "", "RS256 needs a key of the kind rsa, not prime256v1"],
  ] as const)("%s", async (_title, method, privateKey, publicKey, message) => {
    const named = (name: string): string => (name === "" ? "" : file(name));
    await expect(tokensOf(method, named(privateKey), named(publicKey))).rejects.toThrow(message);
  });
});
