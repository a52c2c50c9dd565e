/** A browser that a client certificate identifies has the pages, rights and warnings of its user. Needs Chromium. */

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { foreignPrograms, repository } from "../../harness/repository.js";
import { Desk, hindrances, screenshot } from "./desk.js";

const directory = mkdtempSync(join(tmpdir(), "etcd-console-"));
const file = (user, name) => `${directory}/users/${user}/${name}`;
let desk;
let page;

const click = (name) => page.getByRole("button", { name, exact: true }).last().click();
const shown = (text) => page.getByText(text).first().waitFor();
const go = (address) => page.evaluate(`location.hash = "${address}"`);
const named = (user) => page.getByLabel("Preferences").getByText(user).waitFor();

function etcdctl(command) {
  const flags = [`--endpoints=https://${desk.members[0].endpoint}`, `--cacert=${file("root", "ca.crt")}`];
  flags.push(`--cert=${file("root", "client.crt")}`, `--key=${file("root", "client.key")}`, "--command-timeout=1m");
  return execFileSync(join(foreignPrograms, "etcdctl"), [...flags, ...command.split(" ")], { encoding: "utf8" });
}

async function open(user, address) {
  const origin = `https://${desk.members[0].endpoint}`;
  const clientCertificates = [{ origin, certPath: file(user, "client.crt"), keyPath: file(user, "client.key") }];
  page = await desk.open(address, { ignoreHTTPSErrors: true, clientCertificates });
}

beforeAll(async () => {
  const cert = (...words) => execFileSync(process.execPath, [join(repository, "bin/etcdutl"), "cert", ...words]);
  cert("init", directory, "m1=127.0.0.1");
  for (const user of ["shop", "ghost"]) cert("add", directory, "--user", user);
  const own = `${directory}/members/m1`;
  const flags = ["--memory", "--bcrypt-cost=4", "--client-cert-auth", `--trusted-ca-file=${own}/ca.crt`];
  desk = await Desk.startOverTls("ours", { certificate: `${own}/server.crt`, key: `${own}/server.key` }, flags);
  const commands = ["put shop/a 1", "put team/a plan", "role add shop", "user add shop --no-password"];
  commands.push(
    "role grant-permission shop readwrite shop/ --prefix",
    "user grant-role shop shop",
    "user add root:secret",
  );
  for (const command of commands) etcdctl(command);
});

afterEach(async () => {
  await page.context().close();
  expect(desk.complaints).toEqual([]);
});

afterAll(async () => {
  await desk.close();
  rmSync(directory, { recursive: true });
});

// The tests run in order, and each begins where the one before it ended.
test("root's certificate is not warned of a lockout, and stays in charge", async () => {
  await open("root", "#/access");
  await click("Enable authentication…");
  await shown("Your client certificate then identifies you as root.");
  await page.getByLabel("Leave root as it is").check();
  await click("Enable authentication…");
  await named("root");
  await click("Disable authentication…");
  await page.getByRole("dialog").waitFor();
  await click("Disable authentication…");
  await shown("Authentication is disabled");
});

test("after enabling authentication, a user without the root role sees its own rights, and can sign in as root", async () => {
  await open("shop", "#/access");
  await click("Enable authentication…");
  await page.getByLabel("New password for root").fill("new");
  await page.getByLabel("Repeat it").fill("new");
  await screenshot(page, "certificate-enable");
  await click("Enable authentication…");
  await named("shop");
  await page.locator(".own-rights").waitFor();
  await page.getByLabel("Preferences").click();
  await click("Sign in as another user");
  await screenshot(page, "certificate-sign-in");
  await click("Continue as shop");
  await named("shop");
  await page.getByLabel("Preferences").click();
  await click("Sign in as another user");
  await page.getByLabel("User", { exact: true }).fill("root");
  await page.getByLabel("Password").fill("new");
  await click("Sign in");
  await shown("Authentication is enabled.");
});

test("the pages follow the rights of the certificate's user, and polling them writes no log entry", async () => {
  await open("shop", "");
  await page.getByRole("treeitem", { name: "shop" }).waitFor();
  expect(await hindrances(page)).toEqual([]);
  await screenshot(page, "certificate-keys");
  await go("#/cluster");
  await shown("The cluster is healthy");
  expect(await page.getByRole("main").getByRole("button").count()).toBe(0);
  await go("#/folder/team/");
  await shown("Your roles do not permit reading these keys.");
  etcdctl("role grant-permission shop read team/ --prefix");
  await page.getByRole("cell", { name: "plan" }).waitFor();

  const raftIndex = () => JSON.parse(etcdctl("endpoint status --write-out=json"))[0].Status.raftIndex;
  const before = raftIndex();
  for (let count = 0; count < 2; count++) await page.waitForResponse("**/access.json");
  expect(raftIndex()).toBe(before);
});

test("while its roles cannot be read, a certificate's user still sees a key, and gets its rights later", async () => {
  await open("shop", "#/key/shop/a");
  await page.route("**/auth/user/get", (route) => route.abort());
  await page.reload();
  await page.locator(".value-text", { hasText: "1" }).waitFor();
  await page.unrouteAll();
  await go("#/access");
  await page.locator(".own-rights").waitFor();
});

test("a certificate without a user is explained, and its user is warned before it deletes itself", async () => {
  await open("ghost", "#/access");
  await shown("Your client certificate names the user ghost, which does not exist.");
  for (const command of ["user add ghost --no-password", "user grant-role ghost root"]) etcdctl(command);
  await page
    .getByRole("row", { name: /^ghost/ })
    .getByRole("button", { name: "Delete" })
    .click();
  await shown("You are signed in as this user");
  await page.getByLabel("I accept this").check();
  await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
  await shown("which does not exist");
});
