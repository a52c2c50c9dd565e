/** A cluster as a list of key records, for tests of proofs and lineage. */

import { bytesFromLatin1, messageBytes } from "@etcd-ts/api";
import { encodeKeyValue, sizeKeyValue } from "@etcd-ts/api/mvccpb";
import { Pacer } from "../pacer.js";
import { UnversionedState } from "../unversioned-state.js";

export class ModelCluster {
  /** With those that are compacted. */
  records = [];
  revision = 1;
  compactRevision = 0;
  index = 3;

  clone() {
    return Object.assign(new ModelCluster(), this, { records: [...this.records] });
  }

  /** Key → its last record. */
  liveAt(revision) {
    const live = new Map();
    for (const record of this.records.filter(({ main }) => main <= revision)) {
      if (record.isTombstone) live.delete(record.name);
      else live.set(record.name, record);
    }
    return live;
  }

  /** An undefined text deletes the key. */
  write(name, text) {
    const old = this.records.findLast((record) => record.name === name);
    const exists = old?.isTombstone === false;
    this.index++;
    if (text === undefined && !exists) return;
    const main = ++this.revision;
    const createRevision = exists ? old.createRevision : main;
    const fields = text === undefined ? {} : { createRevision, modRevision: main, value: bytesFromLatin1(text) };
    const value = messageBytes(
      { size: sizeKeyValue, encode: encodeKeyValue },
      { key: bytesFromLatin1(name), ...fields },
    );
    const id = `${name}=${text} ${createRevision} ${main}`;
    this.records.push({ main, sub: 0, isTombstone: text === undefined, value, name, createRevision, id });
  }

  /** What the compaction has left. */
  get stored() {
    const kept = new Set(this.liveAt(this.compactRevision).values());
    return this.records.filter((record) => record.main > this.compactRevision || kept.has(record));
  }

  /** As a member of Go etcd gives it: without a journal. */
  capture() {
    const { stored, revision, index } = this;
    const state = new UnversionedState();
    if (this.compactRevision > 0) state.compactRevision = this.compactRevision;
    const eachRecord = async (upTo, visit) => {
      for (const record of stored) if (record.main <= upTo) visit(record);
    };
    const source = { clusterId: 1n, memberId: 1n, isLearner: false, isCurrent: true };
    const snapshot = { eachRecord, pacer: new Pacer() };
    return { snapshot, state, source, position: { index, term: 0, revision }, journal: undefined };
  }
}
