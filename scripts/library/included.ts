/**
 * Libraries that the package `etcd-ts` includes instead of depending on them. Installed, they take about 75 MB, and a
 * member loads them only when they are used. Bundled into the modules that import them, they take 3 MB.
 */
export function isIncluded(specifier: string): boolean {
  return /^(@aws-sdk\/|@exodus\/|@opentelemetry\/|(age-encryption|agent-base|https?-proxy-agent|prom-client|yaml)$)/.test(
    specifier,
  );
}
