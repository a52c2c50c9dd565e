/** Differences from a release that cannot be served both ways. docs/operations/upgrading.md gives the reason for each. */
export const acceptedBreaks: readonly string[] = [];
