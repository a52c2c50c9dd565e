import { expect, test } from "vitest";
import { nodeBcrypt } from "./bcrypt.js";
import { portableBcrypt } from "./portable-bcrypt.js";

const bytes = (text: string) => new TextEncoder().encode(text);

test.each(["secret", "", "pässwörd 🔑", "a\0b", "\ufeffmark", "x".repeat(72)])(
  "each implementation verifies the other's hash of %j",
  async (password) => {
    const portable = await portableBcrypt.hash(bytes(password), 4);
    expect(portable).toMatch(/^\$2a\$04\$/);
    expect(await nodeBcrypt.verify(bytes(password), bytes(portable))).toBe(true);
    const native = bytes(await nodeBcrypt.hash(bytes(password), 4));
    expect(await portableBcrypt.verify(bytes(password), native)).toBe(true);
    expect(await portableBcrypt.verify(bytes(`!${password.slice(1)}`), native)).toBe(false);
  },
);

test.each(["", "x".repeat(60), `$2a$99$${"a".repeat(53)}`])("%j matches no password", async (hash) => {
  expect(await portableBcrypt.verify(bytes("secret"), bytes(hash))).toBe(false);
});
