/** What people who look after a cluster do in the console. Needs Chromium: see `desk.ts`. */

import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { afterEach, expect, test } from "vitest";
import { freePort } from "../../harness/ports.js";
import { repository } from "../../harness/repository.js";
import { Desk, memberRow } from "./desk.js";

let desk: Desk;

afterEach(async () => {
  await desk.close();
  expect(desk.complaints).toEqual([]);
});

/** What no client of ours offers is asked for through the gateway. */
async function ask<Answer>(path: string, request: object = {}): Promise<Answer> {
  const url = `http://${desk.members[0].endpoint}/v3/${path}`;
  return (await (await fetch(url, { method: "POST", body: JSON.stringify(request) })).json()) as Answer;
}

test("is the cluster healthy? an alarm is told of and disarmed; the last hour is drawn", async () => {
  desk = await Desk.start();
  const page = await desk.open("#/cluster");
  await page.getByRole("heading", { name: "The cluster is healthy" }).waitFor();

  const { header } = await ask<{ header: { member_id: string } }>("maintenance/status");
  await ask("maintenance/alarm", { action: "ACTIVATE", memberID: header.member_id, alarm: "NOSPACE" });
  await page.getByText("console has exceeded its quota").waitFor();
  await page.getByRole("button", { name: "Disarm the alarm" }).click();
  await page.getByText("The cluster accepts writes again.").waitFor();
  await page.getByRole("dialog").getByRole("button", { name: "Disarm the alarm" }).click();
  await page.getByRole("heading", { name: "The cluster is healthy" }).waitFor();
  await desk.other.keyspace("").put("takes", "writes");

  const disk = page.getByRole("figure").filter({ hasText: "Disk latency" });
  await disk.locator("path").first().waitFor({ state: "attached" });
});

test("is the cluster healthy? a dead leader is replaced, and a quarantined member is shown", async () => {
  desk = await Desk.startThree();
  const [leader, follower] = desk.members;
  const page = await desk.open("#/cluster", { member: follower });
  await memberRow(page, leader.name).getByText("Leader", { exact: true }).waitFor();
  await leader.stop({ force: true });
  await page.getByText(`${leader.name} is unreachable.`).waitFor();
  await page.getByRole("cell", { name: "Leader", exact: true }).waitFor();
  expect(await memberRow(page, leader.name).textContent()).toContain("Unreachable");

  const { header } = JSON.parse((await follower?.post("/v3/maintenance/status", "{}"))?.body ?? "");
  await follower?.post(
    "/v3/maintenance/alarm",
    JSON.stringify({ action: "ACTIVATE", memberID: header.member_id, alarm: "CORRUPT" }),
  );
  await page.reload();
  await memberRow(page, follower?.name ?? "")
    .getByText("Quarantined")
    .waitFor();
  await page.locator(".health").getByText("CORRUPT").waitFor();
  await page.getByRole("link", { name: "Keys", exact: true }).click();
  await page.getByText("This member is quarantined").waitFor();
});

test("a member of Go etcd is looked after as well, through `etcd console`", async () => {
  desk = await Desk.startGo();
  await desk.other.keyspace("").put("/app/level", "info");
  const page = await desk.open("#/key//app/level");
  await page.locator(".value-text", { hasText: "info" }).waitFor();
  await page.getByRole("button", { name: "Edit" }).click();
  await page.getByLabel("Value", { exact: true }).fill("debug");
  await page.getByRole("button", { name: "Review change" }).click();
  await page.getByRole("button", { name: "Write" }).click();
  await page.locator(".value-text", { hasText: "debug" }).waitFor();
  expect((await desk.other.keyspace("").get("/app/level"))?.value).toBe("debug");
  await page.getByRole("button", { name: "History" }).click();
  await page.getByText("This member records no times").waitFor();

  for (const name of ["Rename…", "Preview", "Rename 1 key"]) {
    await page.getByRole("button", { name }).click();
    if (name === "Rename…") await page.getByLabel("New name").fill("/app/renamed");
  }
  await page.getByRole("heading", { name: "/app/renamed", exact: true }).waitFor();
  expect(await desk.other.keyspace("").get("/app/level")).toBeUndefined();

  await page.getByRole("link", { name: "Load" }).click();
  for (const name of ["Requests", "Quotas"]) {
    await page.getByRole("button", { name }).click();
    await page.getByText("This member is Go etcd or an older release.").waitFor();
  }

  await page.getByRole("link", { name: "Live" }).click();
  await page.getByText("No changes so far").waitFor();
  await desk.other.keyspace("").put("/app/level", "warn");
  await page.getByText("1 change so far").waitFor();

  await page.getByRole("link", { name: "Cluster", exact: true }).click();
  await expect
    .poll(() => page.locator(".verdict").textContent(), { timeout: 15_000 })
    .toContain("The cluster is healthy");
  await page.getByText("This member keeps no metrics history").waitFor();
  await page.getByRole("button", { name: "Usage by prefix" }).click();
  await page.getByRole("row", { name: "/app/" }).waitFor();
});

test("three members of Go etcd: who is behind, leadership moved, and a leader that dies", async () => {
  desk = await Desk.startGo(3);
  await desk.other.keyspace("").put("level", "info");
  const [, follower] = desk.members;
  const page = await desk.open("#/cluster");
  await page.getByRole("columnheader", { name: "Entries behind" }).waitFor();
  const row = memberRow(page, follower?.name ?? "");
  await row.getByRole("button", { name: "Make leader" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Make leader" }).click();
  await row.getByText("Leader", { exact: true }).waitFor();
  await follower?.stop({ force: true });
  await row.getByText("Unreachable", { exact: true }).waitFor();
  await page.getByRole("cell", { name: "Leader", exact: true }).waitFor();
  await page.getByRole("heading", { name: "The cluster is degraded" }).waitFor();
  await page.getByRole("link", { name: "Keys" }).click();
  await page.getByRole("treeitem", { name: "level" }).waitFor();
});

test("put it right: a snapshot that etcdutl takes, and old revisions forgotten", async () => {
  desk = await Desk.start();
  const keys = desk.other.keyspace("");
  await keys.put("level", "info");
  await keys.put("level", "debug");
  const page = await desk.open("#/cluster");
  await page.getByRole("button", { name: "Save a snapshot" }).click();
  const [file] = await Promise.all([
    page.waitForEvent("download"),
    page.getByRole("dialog").getByRole("button", { name: "Download" }).click(),
  ]);
  expect(file.suggestedFilename()).toBe("etcd-3.db");
  const { stdout } = spawnSync(process.execPath, [
    join(repository, "bin/etcdutl"),
    ...["snapshot", "status", "-w", "json", await file.path()],
  ]);
  expect(JSON.parse(String(stdout))).toMatchObject({ revision: 3 });

  await page.getByRole("button", { name: "Compact" }).click();
  await page.getByText("cannot be recovered").waitFor();
  await page.getByLabel("Discard history before revision").fill("2");
  // The page is drawn anew meanwhile; what was typed stays.
  await keys.put("level", "warn");
  await page.locator(".revision", { hasText: "4" }).waitFor();
  await page.getByRole("dialog").getByRole("button", { name: "Compact" }).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
  expect((await desk.other.client.kv.get("level", { revision: 2 })).count).toBe(1);
  await expect(desk.other.client.kv.get("level", { revision: 1 })).rejects.toThrow("compacted");
});

test("put it right, on a phone: leadership moved, a member removed, another one added", async () => {
  // Members that know each other for less than five seconds would refuse the removal.
  desk = await Desk.startThree(["--strict-reconfig-check=false"]);
  const [leader, follower] = desk.members;
  const page = await desk.open("#/cluster", { viewport: { width: 360, height: 740 } });
  const row = memberRow(page, follower?.name ?? "");
  await row.getByRole("button", { name: "Make leader" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Make leader" }).click();
  await row.getByText("Leader", { exact: true }).waitFor();

  await row.getByRole("button", { name: "Remove" }).click();
  await page.getByText("The cluster then has 2 voters and tolerates no failure.").waitFor();
  const cutOff =
    "(() => { const { scrollWidth, clientWidth } = document.querySelector('dialog'); return scrollWidth - clientWidth; })()";
  expect(await page.evaluate<number>(cutOff)).toBe(0);
  await page.getByRole("dialog").getByRole("button", { name: "Remove" }).click();
  await row.waitFor({ state: "detached" });
  // A proposal that is forwarded to the removed leader is lost, as in etcd.
  const remaining = memberRow(page, leader.name).or(memberRow(page, desk.members[2]?.name ?? ""));
  await remaining.getByText("Leader", { exact: true }).waitFor();

  await page.getByRole("button", { name: "Add a member" }).click();
  const peerUrl = `http://127.0.0.1:${await freePort()}`;
  await page.getByLabel("Name").fill("new");
  await page.getByLabel("Peer URL").fill(peerUrl);
  await page.getByLabel("Client URL").fill(`http://127.0.0.1:${await freePort()}`);
  await page.getByRole("dialog").getByRole("button", { name: "Add a member" }).click();
  await page.getByText("--initial-cluster-state existing").waitFor();
  const command = await page.getByRole("dialog").locator("pre").textContent();
  expect(command).toContain(`${leader.name}=http://`);
  expect(command).toContain(`new=${peerUrl}`);
  await page.getByRole("button", { name: "Close" }).click();
  await page.getByRole("cell", { name: "Not started yet" }).waitFor();
});

test("what is happening now? leases with their keys, and who waits for a lock", async () => {
  desk = await Desk.start();
  await desk.other.campaign("leader", "host-a");
  const lock = await desk.other.lock("backup");
  const next = desk.other.lock("backup");
  const page = await desk.open("#/leases");
  await page.getByRole("row", { name: "leader" }).getByRole("link", { name: "host-a" }).waitFor();
  const row = page.getByRole("row", { name: /^backup/ });
  await row.getByRole("listitem").waitFor();
  const waiting = await row.getByRole("listitem").textContent();
  await lock.release();
  await next;
  await row.getByText("nobody").waitFor();
  expect(await row.getByRole("link").textContent()).toBe(waiting);
});

test("the live page's filter does not bring back a user who has just left the page", async () => {
  desk = await Desk.start();
  const page = await desk.open("#/live");
  await page.getByText("No changes so far").waitFor();
  await page.clock.install();
  await page.clock.pauseAt(Date.now() + 60_000);
  await page.getByRole("textbox").fill("app/");
  await page.clock.runFor(200);
  // After a click on a link, the address changes before the page hears of it.
  await page.evaluate("history.pushState(null, '', '#/cluster')");
  await page.clock.runFor(1000);
  expect(await page.evaluate("location.hash")).toBe("#/cluster");
});
