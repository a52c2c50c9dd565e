/** An etcd member inside a Node program. */

export { BootstrapError } from "./config/bootstrap-error.js";
export type {
  /** @deprecated Use `EmbedOptions`. @hidden */
  GivenConfig as MemberConfig,
} from "./embed/deprecated.js";
export {
  type Etcd,
  type StartOptions,
  /** @deprecated Use `startEtcd`. @hidden */
  startMember,
} from "./embed/embed.js";
export { type EmbeddedEtcd, type EmbedOptions, startEtcd } from "./embed/embedded.js";
export { etcdForTests, type TestHooks } from "./embed/test-hooks.js";
export type {
  /** @deprecated It is an inner part of the server. @hidden */
  Env,
} from "./env.js";
export type {
  /** @deprecated It is an inner part of the server. Use `EmbeddedEtcd.client`. @hidden */
  Member,
} from "./member/member.js";
