/**
 * Libraries that the package `etcd-ts` includes instead of depending on them. Installed, they take about 70 MB, and few
 * members load them. Bundled into the modules that import them, they take 3 MB.
 */
export function isIncluded(specifier: string): boolean {
  return /^(@aws-sdk\/|@opentelemetry\/|age-encryption$)/.test(specifier);
}
