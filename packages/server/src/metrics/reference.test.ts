import { Registry } from "prom-client";
import { expect, test } from "vitest";
import { registerProcessMetrics } from "../platform/process/process-metrics.js";
import { families } from "./families.js";
import { metricsPage } from "./testing/reference.js";

test("docs/reference/metrics.md is current: run `npx vitest run --project unit metrics/reference -u`", async () => {
  await expect(metricsPage()).toMatchFileSnapshot("../../../../docs/reference/metrics.md");
});

test("the page covers every metric, those of the process included", async () => {
  const registry = new Registry();
  await registerProcessMetrics(registry);
  const listed = [...metricsPage().matchAll(/`(\w+)(\*?)`/g)];
  const isListed = (name: string) =>
    listed.some(([, start = "", star]) => (star ? name.startsWith(start) : name === start));
  const names = [...families, ...registry.getMetricsAsArray()].map(({ name }) => name);
  expect(names.filter((name) => !isListed(name))).toEqual([]);
});
