/**
 * What must hold of the SDK's recipes. What clients were told is compared with the store's state at every revision, which
 * comes from the model and so does not depend on the code under test.
 */

export interface StoredKey {
  readonly value: string;
  readonly createRevision: number;
  readonly version: number;
}

export type State = ReadonlyMap<string, StoredKey>;

/** The states of a cluster by revision. A restore begins a new timeline with the states up to the snapshot. */
export type Timeline = ReadonlyMap<number, State>;

/** A client was told that it holds a lock or leads. */
export interface Grant {
  readonly queue: string;
  readonly key: string;
  readonly revision: number;
  /** For each timeline so far, the highest revision that any member had applied by then. */
  readonly applied: readonly number[];
}

/** Holders write `<fence> <key>` to this key, under their fence. */
export function fencedKey(queue: string): string {
  return `fenced/${queue}`;
}

/** The keys under a prefix as one text, for comparison. */
export function describeRange(state: State, prefix: string): string {
  const inRange = [...state].filter(([key]) => key.startsWith(prefix));
  return describeValues(new Map(inRange.map(([key, { value }]) => [key.slice(prefix.length), value])));
}

export function describeValues(values: ReadonlyMap<string, string>): string {
  return JSON.stringify([...values].sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** The oldest key of a queue. */
export function headOf(state: State | undefined, queue: string): string | undefined {
  const keys = [...(state ?? [])].filter(([key]) => key.startsWith(`${queue}/`));
  return keys.sort(([, a], [, b]) => a.createRevision - b.createRevision)[0]?.[0];
}

/** Never two holders whose keys both count: a key is granted only after it has been the oldest of its queue. */
export function checkGrants(timelines: readonly Timeline[], grants: readonly Grant[]): string | undefined {
  const wrong = grants.find(({ queue, key, revision, applied }) =>
    applied.every(
      (last, i) =>
        ![...(timelines[i] ?? [])].some(([at, state]) => at >= revision && at <= last && headOf(state, queue) === key),
    ),
  );
  return wrong && `${wrong.key} was granted ${wrong.queue}, but had never been first`;
}

/**
 * The fences of successive writers strictly increase. Two holders from before a restore are exempt from then on: the restore
 * may bring both of their keys back.
 */
export function checkFences(timelines: readonly Timeline[], grants: readonly Grant[]): string | undefined {
  for (const [index, timeline] of timelines.entries()) {
    const isOld = (key: string): boolean => grants.some((grant) => grant.key === key && grant.applied.length <= index);
    for (const queue of new Set(grants.map((grant) => grant.queue))) {
      let last = { fence: 0, key: "" };
      for (const [revision, state] of timeline.entries()) {
        const [text, key] = state.get(fencedKey(queue))?.value.split(" ") ?? [];
        if (key === undefined || key === last.key) continue;
        const fence = Number(text);
        if (fence <= last.fence && !(isOld(key) && isOld(last.key))) {
          return `at revision ${revision}, ${key} wrote with fence ${fence} after ${last.key} with ${last.fence}`;
        }
        last = { fence, key };
      }
    }
  }
  return undefined;
}

/** `follow` shows only states that existed, in their order. `seen` is made by `describeValues`. */
export function checkFollowed(
  timelines: readonly Timeline[],
  prefix: string,
  seen: readonly string[],
): string | undefined {
  const existed = timelines.flatMap((timeline) => [...timeline.values()].map((state) => describeRange(state, prefix)));
  let position = 0;
  for (const state of seen) {
    position = existed.indexOf(state, position);
    if (position < 0)
      return `follow showed ${state}, which ${existed.includes(state) ? "is older than the state before" : "never existed"}`;
  }
  return undefined;
}
