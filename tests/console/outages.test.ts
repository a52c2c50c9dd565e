/** What the console shows during each kind of outage, on our members and on Go's. Needs Chromium: see `desk.ts`. */

import { execFile } from "node:child_process";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import type { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";
import { Desk, hindrances, memberRow, screenshot } from "./desk.js";

const patience = { timeout: 60_000 };
const heading = (page: Page, name: string) => page.getByRole("heading", { name }).waitFor(patience);
const badge = (page: Page, text: string) => page.locator(".health").getByText(text, { exact: true }).waitFor(patience);
/** If it fails, the message has the findings. */
const healthy = (page: Page) =>
  expect.poll(() => page.locator(".verdict").textContent(), patience).toContain("The cluster is healthy");
const row = (page: Page, member: Member) => memberRow(page, member.name);
const role = (page: Page, member: Member, text: string | RegExp) =>
  row(page, member).locator(".role", { hasText: text }).waitFor(patience);

// The tests of a cluster run in order, and each begins where the one before it ended.
describe.each(["ours", "Go"])("%s", (kind) => {
  let desk: Desk;
  let page: Page;
  /** `serving` serves the page of our members, and is never the leader when a leader is killed. */
  let [leader, serving, third] = [] as unknown as [Member, Member, Member];

  beforeAll(async () => {
    desk = kind === "Go" ? await Desk.startGo(3) : await Desk.startThree();
    [leader, serving, third] = desk.members as [Member, Member, Member];
    await desk.other.client.kv.put("level", "info");
    page = await desk.open("#/cluster", { member: serving });
  });

  afterEach(() => expect(desk.complaints).toEqual([]));
  afterAll(() => desk.close());

  test("NOSPACE is in the header, and the commands that are shown end it", async () => {
    await healthy(page);
    expect(await page.locator(".cluster-name").textContent()).toBe("console");
    await expect
      .poll(() => page.locator('[data-label="Entries behind"]').allTextContents(), patience)
      .toEqual(["0", "0", "0"]);
    await screenshot(page, `${kind}-healthy`);
    const { header } = JSON.parse((await third.post("/v3/maintenance/status", "{}"))?.body ?? "");
    await third.post(
      "/v3/maintenance/alarm",
      JSON.stringify({ action: "ACTIVATE", memberID: header.member_id, alarm: "NOSPACE" }),
    );
    await badge(page, "NOSPACE");
    await page.getByText(`${third.name} has exceeded its quota`).waitFor();
    await screenshot(page, `${kind}-nospace`);
    const commands = await page.locator(".verdict li", { hasText: "NOSPACE" }).locator("code").allTextContents();
    expect(commands).toHaveLength(3);
    // Go's etcdctl has no `compaction --at-least`.
    const env = { PATH: `${join(repository, "bin")}:${dirname(process.execPath)}:/usr/bin:/bin` };
    await promisify(execFile)("sh", ["-ec", commands.join("\n")], { env });
    await healthy(page);
  });

  test("a frozen member is noticed, even the one that handles the page's requests", async () => {
    // `etcd console` sends the page's requests to the leader, and must turn to another member.
    const frozen = kind === "Go" ? leader : serving;
    await page.evaluate('location.hash = "#/key/level"');
    await page.locator(".value-text", { hasText: "info" }).waitFor();
    process.kill(frozen.pid, "SIGSTOP");
    try {
      if (kind === "Go") {
        await badge(page, "Degraded");
        const put = JSON.stringify({ key: btoa("level"), value: btoa("warn") });
        await expect.poll(async () => (await third.post("/v3/kv/put", put))?.status, patience).toBe(200);
        await page.locator(".value-text", { hasText: "warn" }).waitFor(patience);
      } else {
        await badge(page, "No response");
        await page.getByText("The data on this page is stale").waitFor();
      }
      await screenshot(page, `${kind}-frozen`);
    } finally {
      process.kill(frozen.pid, "SIGCONT");
    }
    await page.getByRole("link", { name: "Cluster", exact: true }).click();
    await healthy(page);
  });

  test("a dead follower, then a dead leader", async () => {
    const leaderName = await page
      .getByRole("row")
      .filter({ has: page.locator(".role.leader") })
      .locator(".member-name")
      .textContent();
    leader = desk.members.find(({ name }) => name === leaderName) ?? leader;
    [serving, third] = desk.members.filter((member) => member !== leader) as [Member, Member];
    page = await desk.open("#/cluster", { member: serving });
    await third.stop({ force: true });
    await role(page, third, "Unreachable");
    await heading(page, "The cluster is degraded");
    expect(await row(page, leader).locator(".links .down").allTextContents()).toEqual([`${third.name} disconnected`]);
    await page.getByText(/docs\/operations\/replace\.md/).waitFor();
    await screenshot(page, `${kind}-follower`);

    await leader.stop({ force: true });
    await role(page, leader, "Unreachable");
    await heading(page, "The cluster has lost quorum");
  });

  test("without a quorum the page opens, says what to do, shows keys as stale and refuses writes", async () => {
    page = await desk.open("#/cluster", { member: serving });
    await badge(page, "No quorum");
    await page.getByText("1 of 3 voting members is reachable").waitFor();
    await page.getByText(`The last leader was ${leader.name}`).waitFor();
    const command = kind === "ours" ? / recover --lost=\S+$/ : `etcd --force-new-cluster --name=${serving.name} `;
    await page.getByText(command).waitFor();
    expect(await row(page, serving).locator('[data-label="Commit index"]').textContent()).toMatch(/^[1-9]\d*$/);
    await screenshot(page, `${kind}-no-quorum`);
    if (kind === "ours") expect(await hindrances(page)).toEqual([]);

    await page.getByRole("link", { name: "Keys" }).click();
    await page.getByRole("treeitem", { name: "level" }).click();
    await page.getByText("may be stale").waitFor();
    for (const name of ["Edit", "Review change", "Write"])
      await page.getByRole("button", { name, exact: true }).click();
    await page.getByText("Not done: no leader").waitFor();
    await screenshot(page, `${kind}-no-quorum-keys`);

    await third.boot();
    await badge(page, "Degraded");
    await page.getByText("may be stale").waitFor({ state: "detached" });
  });

  test("with authentication and no quorum, the outage is shown without names or addresses", async () => {
    const { auth } = desk.other.client;
    await auth.userAdd("root", "secret");
    await auth.userGrantRole("root", "root");
    await serving.post("/v3/auth/enable", "{}");
    await third.stop({ force: true });
    page = await desk.open("", { member: serving });
    await heading(page, "The cluster has lost quorum");
    await page.getByText("Signing in needs a quorum").waitFor();
    await screenshot(page, `${kind}-signed-out`);
    const report = await page.evaluate<string>('fetch("cluster.json").then((response) => response.text())');
    expect(JSON.parse(report).members).toHaveLength(3);
    expect(report).not.toMatch(/console-|127\.0\.0\.1/);
  });
});
