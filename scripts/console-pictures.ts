/**
 * Takes the pictures in docs/console: each page of the console, wide and on a phone, light and dark, of three members that
 * have been in use for a while; and the Cluster page after two of them are killed.
 *
 *   node build/scripts/console-pictures.js [--minutes 20]
 */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, type Etcd } from "@etcd-ts/client";
import type { Browser, Page } from "playwright-core";
import { ourServer } from "../harness/checks/comparison.js";
import { readOptions } from "../harness/checks/options.js";
import { Trio } from "../harness/measurement/trio.js";
import { splitCommand } from "../harness/member.js";
import { startChromium } from "../harness/programs/chromium.js";
import { repository } from "../harness/repository.js";

const pages = {
  keys: "#/key//config/web/features",
  folder: "#/folder//config/web/",
  editor: "#/key//config/plan",
  live: "#/live/",
  leases: "#/leases",
  cluster: "#/cluster",
  load: "#/load",
  quotas: "#/load",
  access: "#/access",
} as const;
/** What is there once a page has loaded. */
const pageContent = {
  keys: ".value-text",
  folder: ".folder-table .table",
  editor: ".value-text",
  live: ".beating",
  leases: ".table",
  cluster: ".chart",
  load: ".load-tables .table",
  quotas: ".quotas .table",
  access: ".table",
} as const;
const sizes = { "": { width: 1440, height: 900 }, "-narrow": { width: 360, height: 740 } } as const;
const colours = { "": "light", "-dark": "dark" } as const;

/** Values as Kubernetes stores them. */
const objects = JSON.parse(
  readFileSync(join(repository, "packages/console/src/values/testdata/kubernetes.json"), "utf8"),
) as readonly { readonly stored: string; readonly shown: { readonly kind: string } }[];

async function fill(etcd: Etcd): Promise<void> {
  const { client } = etcd;
  const keys = etcd.keyspace("");
  for (const { stored, shown } of objects) {
    await client.kv.put(`/registry/${shown.kind.toLowerCase()}s/shop/web`, Buffer.from(stored, "base64"));
  }
  await keys.put("/config/web/level", "info");
  await keys.put(
    "/config/web/features",
    '{"search":{"enabled":true,"engine":"bleve"},"checkout":{"retries":3},"banner":null}',
  );
  await keys.put("/config/web/tls/ciphers", "TLS_AES_128_GCM_SHA256");
  await keys.put("/config/plan", "steps:\n  - build\n  - test\nretries: 3\n");
  for (let number = 0; number < 40; number++)
    await keys.put(`/services/web/10.0.${number}.7:8080`, `{"weight":${number}}`);
  const lease = await client.lease.grant(3600);
  await client.kv.put("/services/api/10.0.0.9:443", "up", { lease: lease.id });
  await etcd.campaign("/elections/scheduler", "host-a");
  await etcd.lock("/locks/backup");
  await client.quota.set("services", { prefix: "/services/", keys: 100, bytes: 5e6 });
  await client.quota.set("ci", { user: "ci", requestsPerSecond: 200, watchers: 1000, reportOnly: true });
  await client.auth.roleAdd("web");
  await client.auth.roleGrantPermission("web", { type: "READWRITE", key: "/config/web/", prefix: true });
  await client.auth.userAdd("ann", "secret");
  await client.auth.userGrantRole("ann", "web");
}

/** Reads and writes, now more, now less. */
async function use(etcd: Etcd, minutes: number): Promise<void> {
  const keys = etcd.keyspace("/services/web/");
  const end = performance.now() + minutes * 60_000;
  for (let step = 0; performance.now() < end; step++) {
    const key = `10.0.${step % 40}.7:8080`;
    if (step % 4 === 0) await keys.put(key, `{"weight":${step}}`);
    else await keys.get(key);
    await new Promise((resolve) => setTimeout(resolve, 90 + 60 * Math.sin(step / 900)));
  }
}

async function takePictures(browser: Browser, origin: string, etcd: Etcd): Promise<void> {
  for (const [size, viewport] of Object.entries(sizes)) {
    for (const [colour, colorScheme] of Object.entries(colours)) {
      const context = await browser.newContext({ viewport, colorScheme });
      for (const [name, address] of Object.entries(pages)) {
        const page = await context.newPage();
        await page.goto(`${origin}/console/${address}`);
        if (name === "load") await use(etcd, 0.06);
        if (name === "quotas") await page.getByRole("button", { name: "Quotas" }).click();
        await page
          .locator(pageContent[name as keyof typeof pages])
          .first()
          .waitFor();
        if (name === "keys") await page.locator(".tree-row.current").waitFor({ state: "attached" });
        if (name === "editor") {
          await page.getByRole("button", { name: "Edit" }).click();
          await page.getByText("Valid YAML").waitFor();
        }
        if (name === "live") {
          await etcd.keyspace("/config/web/").put("level", colorScheme === "light" ? "debug" : "info");
          await page.locator(".change-head").first().click();
        }
        await savePicture(page, `${name}${size}${colour}`);
        await page.close();
      }
      await context.close();
    }
  }
}

async function savePicture(page: Page, name: string): Promise<void> {
  const session = await page.context().newCDPSession(page);
  const { data } = await session.send("Page.captureScreenshot", { format: "webp", quality: 80 });
  writeFileSync(join(repository, "docs/console", `${name}.webp`), data, "base64");
}

async function takeOutagePicture(browser: Browser, { leader, followers: [survivor, other] }: Trio): Promise<void> {
  const page = await browser.newPage({ viewport: sizes[""] });
  await page.goto(`http://${survivor?.endpoint}/console/${pages.cluster}`);
  await page.getByRole("heading", { name: "Members" }).waitFor();
  await Promise.all([leader.stop({ force: true }), other?.stop({ force: true })]);
  await page.getByRole("heading", { name: "The cluster has lost quorum" }).waitFor();
  await savePicture(page, "outage");
}

const trio = await Trio.start({ name: "shop-etcd", command: splitCommand(ourServer) });
// The Load page shows only the requests of its own member.
const etcd = connect([trio.leader.endpoint]);
const browser = await startChromium();
try {
  await fill(etcd);
  await use(etcd, readOptions(process.argv.slice(2), { minutes: 20 }).minutes);
  await takePictures(browser, `http://${trio.leader.endpoint}`, etcd);
  await takeOutagePicture(browser, trio);
} finally {
  etcd.close();
  await browser.close();
  await trio.close();
}
