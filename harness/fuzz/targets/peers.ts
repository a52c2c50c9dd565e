/** What other members send: streams of raft messages, and the table of members. */

import { isDecodeError } from "@etcd-ts/api";
import { AppendStreamDecoder, MessageStreamDecoder, StreamFormatError } from "@etcd-ts/server/internal";
import { JsonSyntaxError, memberFromJson, parseExact, stringifyMember } from "@etcd-ts/store";
import { codecOf, encodeAlone, randomMessage, type SeededRandom } from "../random-messages.js";
import { expectRefusal, type FuzzTarget, inChunks } from "../target.js";

function isRefusal(error: unknown): boolean {
  return error instanceof StreamFormatError || isDecodeError(error);
}

function framed(random: SeededRandom, typeName: string): Uint8Array {
  const bytes = encodeAlone(codecOf(typeName), randomMessage(random, typeName));
  return Buffer.concat([uint64(bytes.length), bytes]);
}

function uint64(value: number): Uint8Array {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(value));
  return bytes;
}

function several(random: SeededRandom, make: () => Uint8Array): Uint8Array {
  return Buffer.concat(Array.from({ length: 1 + random.below(4) }, make));
}

export const messageStream: FuzzTarget = {
  sample: (random) => several(random, () => framed(random, "raftpb.Message")),
  decode(input, random) {
    const decoder = new MessageStreamDecoder(() => undefined);
    expectRefusal(isRefusal, () => {
      for (const chunk of inChunks(input, random)) decoder.push(chunk);
    });
  },
};

export const appendStream: FuzzTarget = {
  sample: (random) =>
    several(random, () => {
      const kind = random.below(3);
      if (kind === 0) return Uint8Array.of(0);
      if (kind === 2) return Buffer.concat([Uint8Array.of(2), framed(random, "raftpb.Message")]);
      const entries = Array.from({ length: random.below(4) }, () => framed(random, "raftpb.Entry"));
      return Buffer.concat([Uint8Array.of(1), uint64(entries.length), ...entries, uint64(random.below(1000))]);
    }),
  decode(input, random) {
    const decoder = new AppendStreamDecoder(1n, 2n, () => undefined);
    expectRefusal(isRefusal, () => {
      for (const chunk of inChunks(input, random)) decoder.push(chunk);
    });
  },
};

/** As the peer port answers it, and as changes of the configuration carry it. */
export const memberTable: FuzzTarget = {
  sample(random) {
    const members = Array.from({ length: random.below(4) }, () => {
      const urls = Array.from({ length: random.below(3) }, () => `http://10.0.0.${random.below(256)}:2380`);
      const id = BigInt(random.below(2 ** 32)) ** 2n;
      return stringifyMember({ id, peerUrls: urls, isLearner: random.chance(2), name: "m", clientUrls: urls });
    });
    return Buffer.from(`[${members.join()}]`);
  },
  decode(input) {
    expectRefusal(
      (error) => error instanceof JsonSyntaxError,
      () => {
        const value = parseExact(Buffer.from(input).toString());
        const members = Array.isArray(value) ? value.map(memberFromJson) : [];
        for (const member of members) if (member !== undefined) stringifyMember(member);
      },
    );
  },
};
