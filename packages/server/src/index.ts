/** An etcd member inside a Node program. */

export { BootstrapError } from "./config/bootstrap-error.js";
export type { GivenConfig as MemberConfig } from "./embed/deprecated.js";
export { type Etcd, type StartOptions, startMember } from "./embed/embed.js";
export { type EmbeddedEtcd, type EmbedOptions, startEtcd } from "./embed/embedded.js";
export { etcdForTests, type TestHooks } from "./embed/test-hooks.js";
export type { Env } from "./env.js";
export type { Member } from "./member/member.js";
