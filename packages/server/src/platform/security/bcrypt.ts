import { availableParallelism } from "node:os";
import type { hash, verify } from "@node-rs/bcrypt";
import type { Bcrypt } from "../../env.js";
import { optionalNative } from "../optional-native.js";
import { portableBcrypt } from "./portable-bcrypt.js";

const native = optionalNative<{ readonly hash: typeof hash; readonly verify: typeof verify }>("@node-rs/bcrypt");

/** Half of Node's thread pool, which files and the name service need, too. */
const threadsMax = 2;

/** In Node's thread pool, or in worker threads without the native module. One core is left to the loop. */
export const nodeBcrypt: Bcrypt = {
  parallelMax: Math.max(1, Math.min(threadsMax, availableParallelism() - 1)),
  hash: (password, cost) =>
    native()?.hash(password, { cost, version: "2a", rejectLongPasswords: true }) ?? portableBcrypt.hash(password, cost),
  verify: (password, encodedHash) => (native() ?? portableBcrypt).verify(password, encodedHash),
};
