/** The authentication methods, from `--auth-token` and the related flags. */

import type { AssignedTokens } from "@etcd-ts/store";
import type { LoginMeans } from "../auth/authentication.js";
import { JwtTokens } from "../auth/jwt-tokens.js";
import { Passwords } from "../auth/passwords.js";
import { SimpleTokens } from "../auth/simple-tokens.js";
import { parseTokenOptions } from "../auth/token-options.js";
import { noTokens, type Tokens } from "../auth/tokens.js";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import type { QueueMetrics } from "../metrics/queue-metrics.js";
import { FairQueue } from "../scheduler/fair-queue.js";
import { Overload } from "../scheduler/overload.js";

export interface OpenedLogin extends LoginMeans {
  /** Where apply puts the tokens that it assigns; undefined when it assigns none. */
  readonly assigned: AssignedTokens | undefined;
}

/** Throws `BootstrapError` when the flags or the keys that they name will not do. */
export async function openLogin(env: Env, config: MemberConfig, queues?: QueueMetrics): Promise<OpenedLogin> {
  const waiting = new FairQueue<() => void>("passwords", env.clock, queues);
  const otherRefusals = (): number => queues?.eventLoopRefusals ?? 0;
  const overload = { clock: env.clock, rule: new Overload("sign-ins", queues), otherRefusals };
  const passwords = new Passwords(env.bcrypt, config.bcryptCost, waiting, overload);
  const means = { passwords, trustsCertificates: config.clientTls.clientCertAuth };
  const options = parseTokenOptions(config.authToken);
  switch (options.kind) {
    case "invalid":
      throw new BootstrapError(options.error);
    case "none":
      return { ...means, tokens: noTokens, assigned: undefined };
    case "simple": {
      const tokens = new SimpleTokens(env, config.authTokenTtlSeconds);
      return { ...means, tokens, assigned: tokens };
    }
    case "jwt": {
      if (options.unknown.length > 0) env.logger.log("warn", "unknown JWT options", { keys: options.unknown });
      const tokens: Tokens = await env.openJwtKey(options).then(
        (key) => new JwtTokens(key, env.clock, options.ttlMs),
        (error: unknown) => {
          throw new BootstrapError(error instanceof Error ? error.message : String(error));
        },
      );
      return { ...means, tokens, assigned: undefined };
    }
  }
}
