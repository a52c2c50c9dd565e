/** Turns an encrypted store into one that release 85653a8c could have written. */

import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Decrypter, Encrypter, identityToRecipient } from "age-encryption";

/** Encrypts each file again without its proof, and removes the records. The identity file has one key and nothing else. */
export async function removeProofs(directory: string, identityFile: string): Promise<void> {
  const identity = readFileSync(identityFile, "utf8");
  const [decrypter, encrypter] = [new Decrypter(), new Encrypter()];
  decrypter.addIdentity(identity);
  encrypter.addRecipient(await identityToRecipient(identity));
  for (const path of readdirSync(directory).map((name) => join(directory, name))) {
    if (path.endsWith(".age"))
      writeFileSync(path, await encrypter.encrypt(await decrypter.decrypt(readFileSync(path))));
    else rmSync(path);
  }
}
