/** The generated codecs. The first byte of an input chooses the type of the message behind it. */

import { InternalRequestSpan, isDecodeError, scanInternalRequest, toJson } from "@etcd-ts/api";
import { faultOfRequest } from "@etcd-ts/store";
import { codecOf, encodeAlone, randomMessage, typeNames } from "../random-messages.js";
import { expectRefusal, type FuzzTarget } from "../target.js";

const codecs = typeNames.map(codecOf);

/** What was read can be shown, written, and read again. */
export const protobuf: FuzzTarget = {
  sample(random) {
    const codec = random.pick(codecs);
    const at = codecs.indexOf(codec);
    return Uint8Array.of(at, ...encodeAlone(codec, randomMessage(random, codec.typeName)));
  },
  decode(input) {
    const codec = codecs[(input[0] ?? 0) % codecs.length];
    if (codec === undefined) return;
    let message: object | undefined;
    expectRefusal(isDecodeError, () => {
      message = codec.decode(input.subarray(1));
    });
    if (message === undefined) return;
    codec.decode(encodeAlone(codec, message));
    for (const style of ["protojson", "go"] as const) JSON.parse(toJson(codec, message, style));
  },
};

const internalRequest = codecOf("etcdserverpb.InternalRaftRequest");

/** The quick looks at an entry: before it is taken into the log, and when it is about to be applied. */
export const entrySpans: FuzzTarget = {
  sample: (random) => encodeAlone(internalRequest, randomMessage(random, internalRequest.typeName)),
  decode(input) {
    faultOfRequest(input);
    expectRefusal(isDecodeError, () => scanInternalRequest(input, 0, input.length, new InternalRequestSpan()));
  },
};
