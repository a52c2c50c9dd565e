/** The peer port with the route of a starting member in front of all others. It listens early only if that route is needed. */

import { SharedPeerPort } from "../auto-membership/shared-peer-port.js";
import { backedUpHeader, restoredHeader } from "../bootstrap/join.js";
import { StartingRoute, startingPath } from "../bootstrap/starting-route.js";
import { stillStarting } from "../cluster-report/survey.js";
import type { Env } from "../env.js";

export interface StartingPort {
  readonly port: SharedPeerPort;
  readonly route: StartingRoute;
  /** Says that the process has no data and waits for its backup store. Without a description, that wait has ended. */
  holdEmpty(description?: string, facts?: { readonly hasBackups: boolean }): void;
}

export function startingPort(env: Env, listenUrls: readonly string[], onWaiting: () => void): StartingPort {
  let text = stillStarting;
  let held: string | undefined;
  let heldHeaders: Record<string, string> = {};
  const route = new StartingRoute(env.clock, {
    listen: async () => {
      for (const url of listenUrls) await port.listen(url);
    },
    waitsFor: (what) => {
      text = `${stillStarting}, and waits for ${what}`;
      onWaiting();
    },
  });
  const port = new SharedPeerPort(env.network, {
    ownRoute: { path: startingPath, serve: (request) => route.handle(request) },
    refuse: () => {
      if (held !== undefined) return { code: "backup-store", text: held, headers: heldHeaders };
      return route.isRestored ? { text, headers: { [restoredHeader]: "true" } } : { text };
    },
  });
  const holdEmpty: StartingPort["holdEmpty"] = (description, facts) => {
    held = description;
    heldHeaders = facts?.hasBackups ? { [backedUpHeader]: "true" } : {};
  };
  return { port, route, holdEmpty };
}
