export {
  isTombstoneKey,
  readMain,
  readSub,
  revisionKeySize as revisionKeyBytes,
  writeRevisionKey,
} from "@etcd-ts/store/internal/rows";
