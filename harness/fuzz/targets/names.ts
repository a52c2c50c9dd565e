/** DNS responses and certificates: what arrives before anybody is authenticated. */

import assert from "node:assert/strict";
import {
  type Certificate,
  chainError,
  commonNameOf,
  decodeResponse,
  derElements,
  derValue,
  encodeQuery,
  hostnameError,
  parseCertificate,
  parseCertificates,
  parseHosts,
  parseResolvConf,
  recordType,
} from "@etcd-ts/grpc";
import { certificateLayouts, refusedLayouts } from "../../certificates/certificate-layouts.js";
import { der, derTag } from "../../certificates/der.js";
import type { SeededRandom } from "../random-messages.js";
import { type FuzzTarget, latin1 } from "../target.js";

const queryId = 7;
const name = "m.example.test";
const types = Object.values(recordType);
const words = (...values: readonly number[]): number[] => values.flatMap((value) => [value >> 8, value & 0xff]);
/** A label, then a pointer to the name in the question. */
const compressedName = [1, 0x61, 0xc0, 12];

export const dnsResponse: FuzzTarget = {
  sample(random) {
    const type = random.pick(types);
    const records = Array.from({ length: random.below(5) }, () => {
      if (type === recordType.ptr) return compressedName;
      if (type === recordType.srv) return [...words(1, 2, 2379), ...compressedName];
      return Array.from({ length: type === recordType.a ? 4 : 16 }, () => random.below(256));
    });
    return Uint8Array.from([
      ...words(queryId, 0x8580, 1, records.length, 0, 0),
      ...encodeQuery(queryId, { name, type }, { edns: false }).subarray(12),
      ...records.flatMap((data) => [...words(0xc00c, type, 1, 0, 0, data.length), ...data]),
    ]);
  },
  decode(input) {
    const bytes = Buffer.from(input.buffer, input.byteOffset, input.length);
    for (const type of types) {
      for (const { target } of decodeResponse(bytes, queryId, { name, type })?.records ?? []) {
        assert.ok(target.length <= 253, "a name is too long");
      }
    }
  },
};

export const resolverFiles: FuzzTarget = {
  sample: (random) =>
    latin1(
      random.pick([
        "nameserver 10.0.0.1\nnameserver fe80::1%eth0\nsearch a.test b.test.\noptions ndots:5 timeout:1 use-vc ; note\n",
        "127.0.0.1 localhost\n::ffff:10.0.0.1 a a.test. # note\nfe80::1%lo b\n",
      ]),
    ),
  decode(input) {
    const text = Buffer.from(input).toString("latin1");
    parseHosts(text);
    assert.ok(parseResolvConf(text, "machine").servers.length > 0);
  },
};

let corpus: readonly Certificate[] | undefined;

/** Keys and signatures are new in each process, so a case repeats its damage but not all of its bytes. */
function certificates(): readonly Certificate[] {
  corpus ??= [...certificateLayouts(), ...refusedLayouts()].flatMap(({ ca, cert }) => parseCertificates(ca + cert));
  return corpus;
}

/**
 * Changes one innermost element and keeps the lengths around it right. OpenSSL refuses most other damage, which then never
 * reaches our parser.
 */
function withChangedElement(bytes: Uint8Array, random: SeededRandom): Uint8Array {
  let elements: ReturnType<typeof derElements> = [];
  try {
    elements = derElements(bytes);
  } catch {
    return random.bytes(bytes.length + 1);
  }
  if (elements.length === 0 || random.chance(8)) return random.bytes(8);
  const chosen = random.below(elements.length);
  return Buffer.concat(
    elements.map(({ tag, content }, i) => der(tag, i === chosen ? withChangedElement(content, random) : content)),
  );
}

/** The certificate with a change within the value of one of its extensions. */
function withChangedExtension(bytes: Uint8Array, random: SeededRandom, depth = 0): Uint8Array {
  if (depth === 6) return withChangedElement(bytes, random);
  const elements = derElements(bytes);
  // The certificate, its body, the body's last field, the list of extensions, one of them, and its value.
  const chosen = depth === 1 ? 0 : depth === 4 ? random.below(elements.length) : elements.length - 1;
  return Buffer.concat(
    elements.map(({ tag, content }, i) =>
      der(tag, i === chosen ? withChangedExtension(content, random, depth + 1) : content),
    ),
  );
}

export const certificate: FuzzTarget = {
  sample(random) {
    const { x509, isVersion3 } = random.pick(certificates());
    return isVersion3 ? withChangedExtension(x509.raw, random) : x509.raw;
  },
  decode(input, random) {
    for (const bytes of [input, this.sample(random)]) {
      try {
        examine(parseCertificate(bytes));
      } catch (error) {
        // Callers take these for a malformed certificate.
        if (!(error instanceof RangeError) && !("opensslErrorStack" in Object(error) || "library" in Object(error))) {
          throw error;
        }
      }
    }
  },
};

function signedPart(encoded: Uint8Array): Buffer {
  return Buffer.from(derValue(derValue(encoded, derTag.sequence), derTag.sequence));
}

/** Uses a certificate as a leaf and as the authority of its former children, where its constraints count. */
function examine(parsed: Certificate): void {
  commonNameOf(parsed);
  for (const host of ["localhost", "a.example.", "127.0.0.1"]) hostnameError(parsed, host);
  const options = { intermediates: [], role: "client", nowMs: Date.now(), areSubjectsVerified: false } as const;
  const isOriginal = certificates().some(({ x509 }) => signedPart(x509.raw).equals(signedPart(parsed.x509.raw)));
  const error = chainError(parsed, { ...options, anchors: certificates() });
  assert.ok(isOriginal || error !== undefined, "a changed certificate is trusted");
  for (const child of certificates().filter(({ issuer }) => issuer === parsed.subject)) {
    chainError(child, { ...options, anchors: [parsed] });
  }
}
