/**
 * The keys of a writer's proofs, and the part of a header that an encrypted file has in clear.
 *
 * A key is derived from a random salt and from the recipients' public keys, which every writer has and an age file does not
 * reveal. The salt keeps the digests of two stores with the same recipients from being compared.
 */

import { hkdfSync, randomBytes } from "node:crypto";
import { emptyBytes, messageBytes } from "@etcd-ts/api";
import {
  decodeFileHeader,
  encodeFileHeader,
  type FileHeader,
  type Proof,
  type ProofInit,
  sizeFileHeader,
} from "@etcd-ts/api/backuppb";
import { type DigestKey, unkeyed } from "./digester.js";

const saltBytes = 16;
const keyBytes = 32;

export class ProofKeys {
  /** It is empty for a writer that does not encrypt. */
  readonly #recipients: string;

  constructor(recipients: readonly string[]) {
    this.#recipients = [...new Set(recipients)].sort().join();
  }

  /** Returns the key for a proof that is made from a snapshot. */
  create(): DigestKey {
    if (this.#recipients === "") return unkeyed;
    const salt = randomBytes(saltBytes);
    return { salt, digestKey: this.#derive("key", salt) };
  }

  /** Whether the proof's digests may be carried into this writer's files. */
  canExtend({ digestKey, salt }: DigestKey): boolean {
    return this.#recipients === "" ? digestKey.length === 0 : this.#derive("key", salt).equals(digestKey);
  }

  /** Encodes what a writer without the private key needs to continue a history. Nothing else of a header is stored in clear. */
  clearPartOf({ history, memberId, journalId, end, proof }: FileHeader): Uint8Array {
    const clear = { history, memberId, journalId, end, keyedProof: proof && this.#clearProofOf(proof) };
    return messageBytes({ size: sizeFileHeader, encode: encodeFileHeader }, clear);
  }

  /** Decodes a clear part. It has a `proof` only if the digests can be checked: they are of these recipients, or of 1.0.0. */
  headerFrom(clearPart: Uint8Array): FileHeader {
    const header = decodeFileHeader(clearPart);
    const { keyedProof } = header;
    if (keyedProof === undefined || !this.#derive("check", keyedProof.salt).equals(keyedProof.keyCheck)) return header;
    return { ...header, proof: { ...keyedProof, digestKey: this.#derive("key", keyedProof.salt) } };
  }

  #clearProofOf(proof: Proof): ProofInit {
    const { revision, records, fullSha256, salt } = proof;
    // `Repository.upload` also takes files that were written for another store.
    if (!this.canExtend(proof)) return { revision, records: records && { after: records.after }, fullSha256 };
    return { ...proof, digestKey: emptyBytes, keyCheck: this.#derive("check", salt) };
  }

  #derive(purpose: "key" | "check", salt: Uint8Array): Buffer {
    return Buffer.from(hkdfSync("sha256", this.#recipients, salt, `etcd-ts/keyed-proof ${purpose}`, keyBytes));
  }
}
