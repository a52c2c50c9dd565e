/** Every decoder of what comes from outside. A new one needs an entry here, and is then fuzzed wherever the others are. */

import type { FuzzTarget } from "./target.js";
import { flags, revocationList, urls } from "./targets/configuration.js";
import { databaseImage, logRecords, logSegment } from "./targets/disk.js";
import { gatewayRequests } from "./targets/gateway.js";
import { hpack, http2Client, http2Server } from "./targets/http2.js";
import { certificate, dnsResponse, resolverFiles } from "./targets/names.js";
import { appendStream, memberTable, messageStream } from "./targets/peers.js";
import { entrySpans, protobuf } from "./targets/protobuf.js";
import { tokens } from "./targets/tokens.js";

export const targets: Readonly<Record<string, FuzzTarget>> = {
  "append-stream": appendStream,
  certificate,
  "database-image": databaseImage,
  "dns-response": dnsResponse,
  "entry-spans": entrySpans,
  flags,
  gateway: gatewayRequests,
  hpack,
  "http2-client": http2Client,
  "http2-server": http2Server,
  "log-records": logRecords,
  "log-segment": logSegment,
  "member-table": memberTable,
  "message-stream": messageStream,
  protobuf,
  "resolver-files": resolverFiles,
  "revocation-list": revocationList,
  tokens,
  urls,
};
