/** docs/reference/errors.md, made from the error table. */

import { errorSpecs, reasons } from "@etcd-ts/api";

const codeNames: Readonly<Record<number, string>> = {
  1: "Canceled",
  2: "Unknown",
  3: "InvalidArgument",
  4: "DeadlineExceeded",
  5: "NotFound",
  7: "PermissionDenied",
  8: "ResourceExhausted",
  9: "FailedPrecondition",
  11: "OutOfRange",
  14: "Unavailable",
  15: "DataLoss",
  16: "Unauthenticated",
};

const introduction = `# Errors

This page lists the errors that a member returns. \`npm run generate\` generates it from \`packages/api/src/errors.ts\`.
Codes and messages are those of etcd 3.7, so every etcd client recognizes them. *Reason* is the value of
\`EtcdError.reason\` in the SDK. *Retry* marks transient errors, after which an idempotent request can be sent again.

Go etcd returns \`memberNotEnoughStarted\` and \`requestTooManyRequests\` with code Unknown, although its own error table
lists other codes. etcd-ts does the same.

Beyond these, a [quota](../operations/quotas.md) or a [limit](limits.md) refuses a request with RESOURCE_EXHAUSTED and a text of its own.

| Reason | Code | Message | Retry | Name in etcd's Go client |
|---|---|---|---|---|
`;

export function errorsPage(): string {
  const rows = reasons.map((reason) => {
    const { code, message, retryable, clientIdentifier } = errorSpecs[reason];
    const name = clientIdentifier === undefined ? "" : `\`${clientIdentifier}\``;
    return `| ${reason} | ${code} ${codeNames[code]} | ${message} | ${retryable ? "yes" : ""} | ${name} |\n`;
  });
  return introduction + rows.join("");
}
