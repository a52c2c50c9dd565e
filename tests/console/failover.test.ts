/** Three members, one of which dies while people are at their consoles. Needs Chromium: see `desk.ts`. */

import type { Route } from "playwright-core";
import { afterEach, expect, test } from "vitest";
import { Desk } from "./desk.js";

let desk: Desk;

afterEach(async () => {
  await desk.close();
  expect(desk.complaints).toEqual([]);
});

/** Puts keys one after the other, whatever becomes of each, until so many were put after `turn()`. */
function writeOrders(): { readonly turn: () => void; readonly done: Promise<void> } {
  const orders = desk.other.keyspace("/orders/");
  const more = 20;
  let left = Number.POSITIVE_INFINITY;
  const write = async (): Promise<void> => {
    for (let number = 0; left > 0; number++) {
      const isPut = await orders.put(String(number), "x").then(
        () => true,
        () => false,
      );
      if (isPut) left--;
    }
  };
  return {
    done: write(),
    turn: () => {
      left = more;
    },
  };
}

test("the leader dies: what somebody writes at another member is written once, and the live page shows every change", async () => {
  desk = await Desk.startThree();
  const [leader, member] = desk.members;
  await desk.other.keyspace("/app/").put("level", "info");
  const live = await desk.open("#/live//orders/", { member });
  await live.getByText("No changes so far").waitFor();
  const page = await desk.open("#/key//app/level", { member });
  await page.getByRole("button", { name: "Edit" }).click();
  await page.getByLabel("Value", { exact: true }).fill("debug");
  await page.getByRole("button", { name: "Review change" }).click();

  const orders = writeOrders();
  await leader.stop({ force: true });
  orders.turn();
  const write = page.getByRole("button", { name: "Write", exact: true });
  const written = page.locator(".value-text", { hasText: "debug" });
  const unanswered = page.getByText(/Outcome unknown|Not done/);
  do {
    await write.click();
    await written.or(unanswered).first().waitFor();
  } while (await unanswered.isVisible());
  const { kvs } = await desk.other.client.kv.get("/app/level");
  expect(kvs.map(({ version }) => version)).toEqual([2]);

  await orders.done;
  const all = await desk.other.client.kv.get("/orders/", { prefix: true });
  const changes = all.kvs.reduce((sum, { version }) => sum + version, 0);
  await live.getByText(`${changes} changes so far`, { exact: true }).waitFor();
});

test("the answer to a write gets lost: who tries again is told that it was written, and it was once", async () => {
  desk = await Desk.start();
  await desk.other.keyspace("/app/").put("level", "info");
  const page = await desk.open("#/key//app/level");
  await page.getByRole("button", { name: "Edit" }).click();
  await page.getByLabel("Value", { exact: true }).fill("debug");
  await page.getByLabel("Expires after").check();
  await page.getByRole("button", { name: "Review change" }).click();
  const loseAnswer = async (route: Route): Promise<void> => {
    await route.fetch();
    await route.abort();
  };
  await page.route("**/v3/kv/txn", loseAnswer, { times: 1 });
  const write = page.getByRole("button", { name: "Write", exact: true });
  await write.click();
  await page.getByText("Outcome unknown").waitFor();
  await write.click();
  await page.locator(".value-text", { hasText: "debug" }).waitFor();
  const { kvs } = await desk.other.client.kv.get("/app/level");
  expect(kvs.map(({ version }) => version)).toEqual([2]);
});

test("a member dies: its page says so and where to go on, and has missed nothing when the member is back", async () => {
  desk = await Desk.startThree();
  const [member, other] = desk.members;
  const keys = desk.other.keyspace("/app/");
  const page = await desk.open("#/live//app/");
  await page.getByText("No changes so far").waitFor();
  await keys.put("level", "info");
  await page.getByText("1 change so far").waitFor();

  await member.stop({ force: true });
  const notice = page.getByText("The member is not responding");
  await notice.waitFor();
  const elsewhere = page.getByRole("link", { name: other?.name ?? "", exact: true });
  expect(await elsewhere.getAttribute("href")).toBe(`http://${other?.endpoint}/console/#/live//app/`);
  await keys.put("level", "debug");
  await keys.delete("level");

  await member.boot();
  await page.getByText("3 changes so far").waitFor();
  await notice.waitFor({ state: "detached" });
});
