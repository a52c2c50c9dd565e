/** Fetches the rows that applying an entry may read. See fetches.ts. */

import { DecodeError, InternalField, InternalRequestSpan, scanInternalRequest } from "@etcd-ts/api";
import { decodeDeleteRangeRequest, decodePutRequest } from "@etcd-ts/api/etcdserverpb";
import type { Fetches } from "../fetches.js";
import { fetchForOperation, fetchForTxn, type RowSource } from "../txn/fetch-rows.js";
import { decodeTxnStart } from "../txn/large-txn.js";

const span = new InternalRequestSpan();

/** `data` may be anything: apply decides what becomes of an entry that cannot be decoded. */
export function fetchForEntry(source: RowSource, data: Uint8Array, fetches: Fetches): void {
  try {
    scanInternalRequest(data, 0, data.length, span);
    const { field, start, end } = span;
    if (field === InternalField.put) {
      fetchForOperation(source, { kind: "requestPut", value: decodePutRequest(data, start, end) }, fetches);
    } else if (field === InternalField.deleteRange) {
      const value = decodeDeleteRangeRequest(data, start, end);
      fetchForOperation(source, { kind: "requestDeleteRange", value }, fetches);
    } else if (field === InternalField.txn) {
      fetchForTxn(source, decodeTxnStart(data.subarray(start, end)).request, fetches);
    }
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
  }
}
