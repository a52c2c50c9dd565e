import { encodeUtf8 } from "@etcd-ts/api";
import { describe, expect, test } from "vitest";
import type { Bcrypt } from "../env.js";
import { nodeBcrypt } from "../platform/security/bcrypt.js";
import { comparedPart, Passwords } from "./passwords.js";

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Compares one at a time, and only when told to go on; remembers the order. */
class Held implements Bcrypt {
  readonly parallelMax = 1;
  readonly compared: string[] = [];
  readonly #held: (() => void)[] = [];

  async hash(): Promise<string> {
    return "$2a$04$nobody";
  }

  async verify(password: Uint8Array): Promise<boolean> {
    this.compared.push(Buffer.from(password).toString());
    await new Promise<void>((resolve) => this.#held.push(resolve));
    return true;
  }

  async goOn(): Promise<void> {
    this.#held.shift()?.();
    await turn();
  }
}

describe("passwords", () => {
  test("are hashed in etcd's format, and recognised", async () => {
    const passwords = new Passwords(nodeBcrypt, 4);
    const hashed = await passwords.hash("u", "pässword");
    const hash = Buffer.from("hashedPassword" in hashed ? hashed.hashedPassword : "", "base64");
    expect(hash.toString()).toMatch(/^\$2a\$04\$[./A-Za-z0-9]{53}$/);
    expect(await passwords.compare("u", "pässword", hash)).toEqual({ matches: true });
    expect(await passwords.compare("u", "password", hash)).toEqual({ matches: false });
  });

  test("of more than 72 bytes are refused, as by Go's library", async () => {
    const passwords = new Passwords(nodeBcrypt, 4);
    expect(await passwords.hash("u", "ä".repeat(36))).toHaveProperty("hashedPassword");
    expect(await passwords.hash("u", "ä".repeat(37))).toEqual({
      refusal: { code: 2, message: "bcrypt: password length exceeds 72 bytes" },
    });
  });

  test("are compared with something where there is no hash", async () => {
    const bcrypt = new Held();
    const passwords = new Passwords(bcrypt, 4);
    const results = [passwords.compare("", "a"), passwords.compare("u", "b", new Uint8Array(0))];
    for (let at = 0; at < 4; at++) await bcrypt.goOn();
    expect(await Promise.all(results)).toEqual([{ matches: false }, { matches: false }]);
    expect(bcrypt.compared).toEqual(["a", "b"]);
  });

  test("are skipped for requests that have ended meanwhile", async () => {
    const bcrypt = new Held();
    const passwords = new Passwords(bcrypt, 4);
    const request = { ended: false };
    const compare = (password: string, by = { ended: false }) =>
      passwords.compare("u", password, encodeUtf8("$2a$"), by);
    const results = Promise.all([compare("first"), compare("gone", request), compare("last")]);
    request.ended = true;
    await bcrypt.goOn();
    await bcrypt.goOn();
    expect(await results).toMatchObject([{ matches: true }, { refusal: { code: 1 } }, { matches: true }]);
    expect(bcrypt.compared).toEqual(["first", "last"]);
  });

  test("of one name do not hold up another's", async () => {
    const bcrypt = new Held();
    const passwords = new Passwords(bcrypt, 4);
    const hash = encodeUtf8("$2a$");
    const guesses = Array.from({ length: 2010 }, (_, at) => passwords.compare("guessed", `guess ${at}`, hash));
    const other = passwords.compare("other", "own", hash);
    await turn();
    await bcrypt.goOn();
    await bcrypt.goOn();
    await bcrypt.goOn();
    expect(bcrypt.compared).toEqual(["guess 0", "guess 1", "own", "guess 2"]);
    expect(await other).toEqual({ matches: true });
    // One is compared and 2,000 wait.
    const refused = { refusal: "requestTooManyRequests" };
    expect(await Promise.all(guesses.slice(2001))).toEqual(Array.from({ length: 9 }, () => refused));
  });
});

test.each(["a", "ä", "𝄞", "a𝄞"])(
  "of a long password of %s only the start is kept, with all that bcrypt reads",
  (text) => {
    const password = text.repeat(1000);
    const kept = Buffer.from(comparedPart(password));
    expect(kept).toEqual(Buffer.from(password).subarray(0, Math.min(Math.max(kept.length, 72), 4 * 72)));
    expect(comparedPart(text)).toBe(text);
  },
);
