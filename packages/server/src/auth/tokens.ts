/** The interface of the token provider that `--auth-token` selects. */

import type { Reason } from "@etcd-ts/api";
import type { Sender } from "@etcd-ts/store";

export type Issued = { readonly token: string } | { readonly refusal: Reason };

/** Waits until this member has applied an entry; false when that takes too long. */
export type WaitForIndex = (index: number, done: (reached: boolean) => void) => void;

export interface Tokens {
  /** Random text that an `authenticate` entry carries, from which all members make the same token. */
  newPrefix(): string;
  /** The user that a token stands for, if known. `authRevision` is the current one. */
  find(token: string, authRevision: number): Sender | undefined;
  /** Makes a token known to `find`, if it is valid. `done` may be called at once. */
  learn(token: string, waitForIndex: WaitForIndex, done: () => void): void;
  /** The token for a user whose password was right, or why there is none; `assigned` is the one that apply made. */
  issue(user: Sender, assigned: string): Promise<Issued>;
}

/** With `--auth-token ""`, no login succeeds and no token is valid. */
export const noTokens: Tokens = {
  newPrefix: () => "",
  find: () => undefined,
  learn: (_token, _waitForIndex, done) => done(),
  issue: async () => ({ refusal: "authFailed" }),
};
