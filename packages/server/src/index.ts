/** An etcd member inside a Node program. */

export { BootstrapError } from "./config/bootstrap-error.js";
export type { Etcd, StartOptions } from "./embed/embed.js";
export { type EmbeddedEtcd, type EmbedOptions, startEtcd } from "./embed/embedded.js";
export { etcdForTests, type TestEtcd, type TestHooks } from "./embed/test-hooks.js";
