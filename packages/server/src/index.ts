/** An etcd member inside a Node program. */

// TypeDoc ignores the comments here, so each deprecated export is also marked `@hidden` where it is declared.

export { BootstrapError } from "./config/bootstrap-error.js";
export type {
  /** @deprecated Use `EmbedOptions`. */
  GivenConfig as MemberConfig,
} from "./embed/deprecated.js";
export {
  type Etcd,
  type StartOptions,
  /** @deprecated Use `startEtcd`. */
  startMember,
} from "./embed/embed.js";
export { type EmbeddedEtcd, type EmbedOptions, startEtcd } from "./embed/embedded.js";
export { etcdForTests, type TestHooks } from "./embed/test-hooks.js";
export type {
  /** @deprecated It is an inner part of the server. */
  Env,
} from "./env.js";
export type {
  /** @deprecated It is an inner part of the server. Use `EmbeddedEtcd.client`. */
  Member,
} from "./member/member.js";
