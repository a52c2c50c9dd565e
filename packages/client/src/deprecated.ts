/** Serves programs that were written against the first release, in which an aborted call rejected with an `EtcdError`. */

const etcdErrorMark = Symbol.for("etcd-ts.EtcdError");
const canceledCode = 1;

/**
 * Lets the reason that the platform gives to an aborted signal pass for an `EtcdError` with the code CANCELED. It stays
 * the same object, with its name and message. A reason that the program made is not touched.
 */
export function markAsCanceled<Reason>(reason: Reason): Reason {
  if (reason instanceof DOMException && !(etcdErrorMark in reason) && Object.isExtensible(reason)) {
    Object.defineProperties(reason, {
      [etcdErrorMark]: { value: true },
      code: { value: canceledCode },
      reason: { value: undefined },
      outcome: { value: "unknown" },
    });
  }
  return reason;
}
