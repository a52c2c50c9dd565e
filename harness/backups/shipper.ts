/** A continuous backup into the store of `useStoreFixture`, which ships only when a test tells it to. */

import { ContinuousBackup, Repository } from "@etcd-ts/backup";
import { closers, key, root, store, subject } from "./store-fixture.js";
import type { Subject } from "./subject.js";

type Options = Partial<ConstructorParameters<typeof ContinuousBackup>[2]>;

/** What the backup has reported to its listener. */
interface Seen {
  history: string | undefined;
  newHistoryReason: string | undefined;
  readonly fulls: string[];
  readonly warnings: string[];
  doubt: string | undefined;
  caughtUp: number;
}

export interface Shipper {
  readonly seen: Seen;
  readonly objects: Repository["store"];
  close(): Promise<void>;
  finish(): Promise<unknown>;
  /** Ships once, without waiting for the work that this begins in the background. */
  step(): Promise<unknown>;
  ship(): Promise<unknown>;
}

export async function shipperOf(
  { client }: Pick<Subject, "client">,
  options: Options = {},
  recipients: readonly string[] = key.recipients,
  location: string = store,
): Promise<Shipper> {
  const repository = await Repository.open(location, { recipients, scratchParent: root });
  const seen: Seen = {
    history: undefined,
    newHistoryReason: undefined,
    fulls: [],
    warnings: [],
    doubt: undefined,
    caughtUp: 0,
  };
  const listener: Options["listener"] = {
    started: (history, _, newHistoryReason) => Object.assign(seen, { history, newHistoryReason }),
    stored: (_, reason) => reason && seen.fulls.push(reason),
    warned: (message) => seen.warnings.push(message),
    doubted: (doubt) => Object.assign(seen, { doubt }),
    caughtUp: () => seen.caughtUp++,
  };
  const backup = new ContinuousBackup(client, repository, { fullIntervalMs: 1e12, keptMs: 0, listener, ...options });
  closers.push(() => backup.close());
  return {
    seen,
    objects: repository.store,
    close: () => backup.close(),
    finish: () => backup.finish(60_000),
    step: () => backup.ship(),
    ship: () => backup.ship().then(() => backup.settled()),
  };
}

/** Returns a shipper of the fixture's member that has shipped once. */
export async function startShipper(options: Options = {}): Promise<Shipper> {
  const shipper = await shipperOf(subject, options);
  await shipper.ship();
  return shipper;
}
