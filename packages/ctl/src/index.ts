/** etcdctl as a function: `run(["get", "key"], io)`. */

export { type Io, nodeIo } from "@etcd-ts/cli";
export { run } from "./program.js";
