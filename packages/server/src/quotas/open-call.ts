/** A request that a quota has admitted. */
export interface OpenCall {
  readonly ended: boolean;
  /** See `RequestContext`. */
  readonly isProposed?: boolean;
}

/** A client that gives up does not take its proposal back, so its share is held until the proposal has a result. */
export function isSettled({ ended, isProposed }: OpenCall): boolean {
  return ended && isProposed !== true;
}
