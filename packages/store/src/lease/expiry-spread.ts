/**
 * Spreads out lease expiries after a promotion. Leases that expire together are revoked at a limited rate, so the last
 * ones would remain long after they have expired. Each second therefore gets a target number of leases, and the excess
 * moves to the next second that is not full.
 *
 * Leases are added one by one, in any order. etcd sorts them all first, which would stall a new leader that has a
 * million of them. Source: server/lease/lessor.go (Promote), for the purpose and the target.
 */

export class ExpirySpread {
  readonly #perSecond: number;
  readonly #counts = new Map<number, number>();
  /** Maps a full second to a later one that may not be full. */
  readonly #next = new Map<number, number>();

  constructor(perSecond: number) {
    this.#perSecond = perSecond;
  }

  /** The delay for one more lease that would expire after `remainingMs`, in milliseconds and a multiple of 1000. */
  delayMs(remainingMs: number): number {
    const wanted = Math.floor(remainingMs / 1000);
    const second = this.#free(wanted);
    const count = (this.#counts.get(second) ?? 0) + 1;
    this.#counts.set(second, count);
    if (count === this.#perSecond) this.#next.set(second, second + 1);
    return (second - wanted) * 1000;
  }

  /** The first second from `wanted` on that is not full. The skipped seconds then point to it directly. */
  #free(wanted: number): number {
    const skipped: number[] = [];
    let second = wanted;
    for (let next = this.#next.get(second); next !== undefined; next = this.#next.get(second)) {
      skipped.push(second);
      second = next;
    }
    for (const each of skipped) this.#next.set(each, second);
    return second;
  }
}
