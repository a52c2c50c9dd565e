/** The failures for which the console knows a next step. */

import { Code, isCode, messageOf } from "./gateway.js";

export type FailureCause =
  "notPermitted" | "unavailable" | "damaged" | "noSpace" | "tooLarge" | "leaseEnded" | "compacted" | "commonName";

/** These share their status codes with other errors. */
const messages: readonly (readonly [RegExp, FailureCause])[] = [
  [/^mvcc: database space exceeded$/, "noSpace"],
  [/^request is too large$|^grpc: received message larger than max/, "tooLarge"],
  [/^requested lease not found$/, "leaseEnded"],
  [/^mvcc: required revision has been compacted$/, "compacted"],
  [/^CommonName of client sending a request against gateway/, "commonName"],
];

export function causeOf(error: unknown): FailureCause | undefined {
  if (isCode(error, Code.permissionDenied)) return "notPermitted";
  if (isCode(error, Code.unavailable)) return "unavailable";
  if (isCode(error, Code.dataLoss)) return "damaged";
  return messages.find(([pattern]) => pattern.test(messageOf(error)))?.[1];
}

/** Whether a read is worth repeating. A damaged member repairs itself. */
export function isTemporary(error: unknown): boolean {
  return isCode(error, Code.unavailable) || isCode(error, Code.dataLoss);
}
