import { expect, test } from "vitest";
import { BootstrapError } from "../config/bootstrap-error.js";
import { configFromFlags } from "../config/load-config.js";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { createNodeEnv } from "../platform/env.js";
import { withDirectory } from "../storage/wal/testing/directory.js";
import { openLogin } from "./open-login.js";

test("a missing JWT key stops the start with its path", () =>
  withDirectory(async (root) => {
    const { config } = configFromFlags({ "auth-token": `jwt,sign-method=RS256,priv-key=${root}/key` });
    const opening = openLogin(
      createNodeEnv({ logLevel: "error" }),
      config,
      new MemberMetrics({ extensive: false }).queues,
    );
    await expect(opening).rejects.toThrow(BootstrapError);
    await expect(opening).rejects.toThrow(`${root}/key`);
  }));
