export { readUint64, writeUint64 } from "@etcd-ts/store/rows";
