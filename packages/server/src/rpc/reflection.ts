/** gRPC server reflection. It describes the public API and no data, so anybody who may connect may call it. */

import { reflectionPaths, reflectionResponse } from "@etcd-ts/api/reflection";
import { type ServerCall, type ServiceTable, StatusCode, type StreamReceiver } from "@etcd-ts/grpc";
import { decodeRequest } from "./method.js";

export const reflectionServices: ServiceTable = new Map(
  reflectionPaths.map((path) => [path, { kind: "stream", open }]),
);

function open(call: ServerCall): StreamReceiver {
  call.onDrain(() => call.resumeReceiving());
  return {
    onMessage(request) {
      const response = decodeRequest(call, { decode: reflectionResponse }, request);
      if (response !== undefined && !call.sendPieces([response])) call.pauseReceiving();
    },
    onHalfClose: () => call.end({ code: StatusCode.ok, message: "" }),
  };
}
