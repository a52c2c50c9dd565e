/** All pages, as they are drawn: fit for everybody, and for a slow line. Needs Chromium: see `desk.ts`. */

import type { Page } from "playwright-core";
import { afterEach, beforeEach, expect, test } from "vitest";
import { Desk, hindrances } from "./desk.js";

let desk: Desk;

beforeEach(async () => {
  desk = await Desk.start();
});

afterEach(async () => {
  await desk.close();
  expect(desk.complaints).toEqual([]);
});

async function putSome(): Promise<void> {
  const keys = desk.other.keyspace("");
  await keys.put("/app/level", "info");
  await keys.put("/app/level", '{"level":"debug"}');
  const lease = await desk.other.client.lease.grant(600);
  await desk.other.client.kv.put("/services/web", "10.0.0.1", { lease: lease.id });
}

/** The address of each page, and what is there once it is drawn. */
const pages: readonly (readonly [address: string, isDrawn: (page: Page) => Promise<unknown>])[] = [
  // The first is drawn before there are keys.
  ["", (page) => page.getByRole("heading", { name: "This cluster has no keys" }).waitFor()],
  ["#/folder//app/", (page) => page.getByText("Recently modified").waitFor()],
  ["#/key//app/level", (page) => page.locator(".value-text").waitFor()],
  ["#/key//app/level?at=2", (page) => page.getByText("As of revision").waitFor({ state: "attached" })],
  ["#/new//app/", (page) => page.getByLabel("Value", { exact: true }).waitFor()],
  ["#/live/", (page) => page.getByText("No changes so far").waitFor()],
  ["#/leases", (page) => page.getByText("/services/web").waitFor()],
  ["#/cluster", (page) => page.getByRole("heading", { name: "The cluster is healthy" }).waitFor()],
  ["#/load", (page) => page.getByText("Busiest prefixes").waitFor()],
  ["#/access", (page) => page.getByRole("button", { name: "Add a user" }).waitFor()],
];

test.each([
  { colorScheme: "light", viewport: { width: 1440, height: 900 } },
  { colorScheme: "dark", viewport: { width: 360, height: 740 } },
] as const)("nothing hinders anybody: $colorScheme, $viewport.width wide", async (options) => {
  for (const [address, isDrawn] of pages) {
    const page = await desk.open(address, options);
    await isDrawn(page);
    expect({ address, found: await hindrances(page) }).toEqual({ address, found: [] });
    const hidden = await page.evaluate<number>(
      "main.scrollWidth - main.clientWidth + document.documentElement.scrollWidth - innerWidth",
    );
    expect({ address, hidden }).toEqual({ address, hidden: 0 });
    await page.context().close();
    if (address === "") await putSome();
  }
});

test("what is fetched before anything is seen has at most 160 KB", async () => {
  const page = await desk.open();
  await page.getByRole("heading", { name: "This cluster has no keys" }).waitFor();
  const bytes = await page.evaluate<number>(
    `[...performance.getEntriesByType("resource"), ...performance.getEntriesByType("navigation")]
      .filter(({ name }) => name.includes("/console/")).reduce((sum, { encodedBodySize }) => sum + encodedBodySize, 0)`,
  );
  expect(bytes).toBeGreaterThan(20_000);
  expect(bytes).toBeLessThan(160 * 1024);
});
