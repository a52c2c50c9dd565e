/**
 * etcd up to 3.5 proposes a member's attributes and the cluster version as requests of its v2 store. They stay in the log
 * of an upgraded cluster until a snapshot replaces them, and are sent to members that join. Later versions publish the same
 * facts again, so these entries have no effect. Source: etcd server/internal/legacyv2.
 */

import { latin1FromBytes } from "./bytes.js";
import { DecodeError } from "./decode-error.js";
import { beginMessage, cursor, readLength, readTag, skipField } from "./wire-reader.js";

const methodTag = 2 * 8 + 2;
const pathTag = 3 * 8 + 2;

/** Whether the data of a log entry is such a request. Any other v2 request is not. */
export function isV2MetadataRequest(data: Uint8Array): boolean {
  const texts = new Map<number, string>();
  try {
    beginMessage(data, 0, data.length);
    for (let pos = 0; pos < data.length;) {
      const tag = readTag(data, pos, data.length);
      if (tag !== methodTag && tag !== pathTag) pos = skipField(data, tag, cursor, data.length);
      else {
        const length = readLength(data, cursor, data.length);
        pos = cursor + length;
        texts.set(tag, latin1FromBytes(data.subarray(cursor, pos)));
      }
    }
  } catch (error) {
    if (error instanceof DecodeError) return false;
    throw error;
  }
  const path = texts.get(pathTag) ?? "";
  return texts.get(methodTag) === "PUT" && path.endsWith(path.includes("/members/") ? "/attributes" : "/version");
}
