/** What the commands of etcdctl are handed, besides the command line. */

import type { Command as AnyCommand, Invocation, Io } from "@etcd-ts/cli";
import type { EtcdClient, TlsOptions } from "@etcd-ts/client";
import type { Printer } from "./printer.js";

export interface Context extends Invocation {
  /**
   * Reads the environment and what the global flags name, asks for a missing password, and makes the client. Whatever is
   * wrong with the command's own arguments should have been said before. `readPassword` replaces the usual way to ask.
   */
  connect(readPassword?: Io["readPassword"]): Promise<Connected>;
}

export interface Connected {
  readonly client: EtcdClient;
  /**
   * Another client, for looking at these members: it also reaches one that is quarantined, if no other responds. Closed with
   * the first when the program ends.
   */
  clientOf(...endpoints: readonly string[]): EtcdClient;
  /** As many more clients, each with connections of its own. */
  clones(count: number): readonly EtcdClient[];
  readonly tls: TlsOptions | undefined;
  /** The caller has a name and a password, and needs a token before any other call. */
  readonly needsToken: boolean;
  /** That name and password, for a request that must work without a quorum. */
  readonly login?: { readonly username: string; readonly password: string } | undefined;
  readonly printer: Printer;
  /** `--endpoints`, or those of `--discovery-srv`. */
  readonly endpoints: readonly string[];
  /** `{ timeoutMs }` of `--command-timeout`. */
  readonly timed: { readonly timeoutMs: number };
}

export type Command = AnyCommand<Context>;
