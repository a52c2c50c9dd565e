import type { AuthPort } from "@etcd-ts/store";

/** Authentication that is off, for who needs no more of it than that. */
export const noAuth: AuthPort = {
  isEnabled: false,
  revision: 0,
  restore: () => {},
  refuseAdmin: () => undefined,
  refuseStranger: () => undefined,
  refuse: () => undefined,
  // biome-ignore lint/correctness/useYield: nothing is checked.
  *refuseTxnTask() {
    return undefined;
  },
  refusePut: () => undefined,
  refuseRange: () => undefined,
  refuseLease: () => undefined,
  refuseKeysTask: () => {
    throw new Error("keys are judged in the store's tests");
  },
  apply: () => ({ kind: "refused", reason: "authNotEnabled" }),
};
