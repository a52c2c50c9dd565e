/** etcdctl as a function: `run(["get", "key"], io)`. */

export { nodeIo } from "@etcd-ts/cli";
export type { Io } from "./deprecated.js";
export { run } from "./program.js";
