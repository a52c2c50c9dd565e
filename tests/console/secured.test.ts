/** The console over TLS and with JWT: on our member, and through `etcd console` before Go etcd. Needs Chromium. */

import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { foreignPrograms } from "../../harness/repository.js";
import { Desk, screenshot, shownOutcome } from "./desk.js";

const run = promisify(execFile);
const directory = mkdtempSync(join(tmpdir(), "etcd-console-"));
const tls = { certificate: `${directory}/member.crt`, key: `${directory}/member.key` };
const jwt = `jwt,sign-method=RS256,priv-key=${tls.key},pub-key=${directory}/jwt.pub,ttl=1h`;

const patience = { timeout: 15_000 };

beforeAll(async () => {
  const script = `openssl req -x509 -newkey rsa:2048 -nodes -subj /O=test -addext subjectAltName=IP:127.0.0.1 \\
    -keyout member.key -out member.crt && openssl rsa -in member.key -pubout -out jwt.pub`;
  await run("sh", ["-ec", script], { cwd: directory });
});

afterAll(() => rmSync(directory, { recursive: true }));

// The tests of a member run in order, and each begins where the one before it ended.
describe.each([
  ["ours", "simple"],
  ["ours", "jwt"],
  ["Go", "simple"],
  ["Go", "jwt"],
] as const)("%s over TLS, with tokens of the kind %s", (kind, tokens) => {
  let desk: Desk;
  let root: Page;
  let ann: Page;
  let credentials: string[] = [];

  const open = (address: string) =>
    desk.open(address, { ignoreHTTPSErrors: true, viewport: { width: 1280, height: 800 } });
  const click = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).last().click();

  async function etcdctl(command: string) {
    const flags = [
      `--endpoints=https://${desk.members[0].endpoint}`,
      `--cacert=${tls.certificate}`,
      "--command-timeout=1m",
    ];
    const { stdout } = await run(join(foreignPrograms, "etcdctl"), [...flags, ...credentials, ...command.split(" ")]);
    return stdout;
  }

  async function signIn(page: Page, user: string) {
    await page.getByLabel("User", { exact: true }).fill(user);
    await page.getByLabel("Password").fill("secret");
    await click(page, "Sign in");
    await page.getByRole("navigation", { name: "Pages" }).waitFor();
  }

  /** A JWT ends with every change of a user or role. */
  async function signInIfJwt(page: Page, user: string) {
    if (tokens !== "jwt") return;
    await page.getByText("A user or role has changed").waitFor();
    await signIn(page, user);
  }

  beforeAll(async () => {
    desk = await Desk.startOverTls(kind, tls, ["--bcrypt-cost=4", `--auth-token=${tokens === "jwt" ? jwt : tokens}`]);
    const commands = ["put /app/level info", "put /team/plan v1", "user add root --no-password", "role add app"];
    commands.push(
      "role grant-permission app readwrite /app/ --prefix",
      "user add ann:secret",
      "user grant-role ann app",
    );
    for (const command of commands) await etcdctl(command);
  });

  afterEach(() => expect(desk.complaints).toEqual([]));
  afterAll(() => desk.close());

  test("enabling authentication leaves a root without a password alone, and adds a user who can sign in", async () => {
    root = await open("#/access");
    await click(root, "Enable authentication…");
    await root.getByLabel("New password for root").fill("secret");
    await root.getByLabel("Repeat it").fill("secrte");
    await click(root, "Enable authentication…");
    await expect.poll(() => shownOutcome(root)).toContain("The two passwords differ.");
    await screenshot(root, "enable-authentication");
    await root.getByLabel("Repeat it").fill("secret");
    await click(root, "Enable authentication…");
    await expect.poll(() => shownOutcome(root), patience).toContain("root was added with --no-password");
    await root.getByLabel("Password for the new user admin").waitFor();
    await screenshot(root, "root-without-password");
    await click(root, "Enable authentication…");
    await root.getByRole("heading", { name: "Sign in" }).waitFor();
    await signIn(root, "admin");
    await root.getByText("Authentication is enabled.").waitFor();
    credentials = ["--user=admin:secret"];
  });

  test("a user edits a key, and follows and undoes another client's changes", async () => {
    ann = await open("#/key//app/level");
    await signIn(ann, "ann");
    await click(ann, "Edit");
    await ann.getByLabel("Value", { exact: true }).fill("debug");
    await click(ann, "Review change");
    await click(ann, "Write");
    await ann.locator(".value-text", { hasText: "debug" }).waitFor();
    const { header } = JSON.parse(await etcdctl("put /other x --write-out=json"));
    await etcdctl(`compact ${header.revision} --physical`);
    await etcdctl("del /app/level");
    await ann.getByText("This key does not exist.").waitFor();
    await click(ann, "History");
    await click(ann, "Restore the deleted value…");
    await click(ann, "Write");
    await ann.getByText("Saved.").waitFor();
    expect(await etcdctl("get /app/level --print-value-only")).toBe("debug\n");
  });

  test("an open tab follows a grant and a revocation", async () => {
    await ann.evaluate('location.hash = "#/folder//team/"');
    await ann.getByText("Your roles do not permit reading these keys.").waitFor();
    await etcdctl("role grant-permission app read /team/ --prefix");
    await signInIfJwt(ann, "ann");
    await ann.getByRole("cell", { name: "v1" }).waitFor();

    await ann.evaluate('location.hash = "#/access"');
    await ann.getByRole("link", { name: "/team/…" }).waitFor();
    await etcdctl("role revoke-permission app /team/ --prefix");
    await ann.getByRole("link", { name: "/team/…" }).waitFor({ state: "detached" });
    // A watch is refused within its stream.
    await ann.evaluate('location.hash = "#/live//app/"');
    await signInIfJwt(ann, "ann");
    await ann.getByText("No changes so far").waitFor();
  });

  test("Access shows a user that another client has added", async () => {
    await etcdctl("user add bo:secret");
    await root.getByRole("rowheader", { name: "bo", exact: true }).waitFor();
  });

  test("a password for a user that cannot have one is refused", async () => {
    await root
      .getByRole("row", { name: /^root root/ })
      .getByRole("button", { name: "Password" })
      .click();
    await root.getByLabel("New password", { exact: true }).fill("secret");
    await click(root, "Save");
    await expect
      .poll(() => shownOutcome(root), patience)
      .toContain("Not done: The user root was added with --no-password");
    await click(root, "Cancel");
  });

  test("a tab says that its session has ended when its user is deleted", async () => {
    const bo = await open("#/access");
    await signIn(bo, "bo");
    await etcdctl("user delete bo");
    await bo.getByRole("heading", { name: "Sign in" }).waitFor();
    await bo.context().close();
  });

  if (tokens === "jwt") {
    test("the count and the undo of an import and of a deletion survive a sign-in", async () => {
      const page = await open("#/folder//app/many/");
      await signIn(page, "ann");
      await click(page, "Import");
      const buffer = Buffer.from(Array.from({ length: 400 }, (_, index) => `k${index}=v\n`).join(""));
      await page.getByLabel("File of keys").setInputFiles({ name: ".env", mimeType: "text/plain", buffer });
      await page.getByRole("button", { name: "Write 400 keys" }).waitFor();
      await page.route(
        "**/v3/kv/txn",
        async (route) => {
          const response = await route.fetch();
          await etcdctl("user add first:secret");
          await route.fulfill({ response });
        },
        { times: 1 },
      );
      await click(page, "Write 400 keys");
      await signInIfJwt(page, "ann");
      const banners = page.locator(".banners");
      await banners.getByText("100 of 400 keys written.").waitFor();
      expect(await banners.textContent()).not.toContain("Not done");
      await screenshot(page, "import-after-sign-in");
      await click(page, "Undo…");
      await page.getByText("0 to create, 0 to change, 100 to delete.").waitFor();
      await click(page, "Cancel");
      await click(page, "Dismiss");

      await click(page, "Delete all…");
      await page.getByLabel("Type the prefix to confirm").fill("/app/many/");
      await click(page, "Delete 100 keys");
      await page.getByText("100 keys deleted.").waitFor();
      await etcdctl("user add second:secret");
      // The next read is refused.
      await page.evaluate('location.hash = "#/key//app/level"');
      await signInIfJwt(page, "ann");
      await banners.getByText("100 keys deleted.").waitFor();
      await click(page, "Undo…");
      await page.getByText("100 to create").waitFor();
      await page.context().close();
    });

    test("a draft is kept only for the same user", async () => {
      const page = await open("#/new//app/");
      await signIn(page, "admin");
      await page.getByLabel("Key", { exact: true }).fill("/app/draft");
      for (const [user, name] of [
        ["admin", "/app/draft"],
        ["ann", "/app/"],
      ]) {
        await etcdctl(`user add before-${user}:secret`);
        // The next read is refused.
        await page.evaluate('location.hash = "#/key//app/level"');
        await signInIfJwt(page, user);
        await page.evaluate('location.hash = "#/new//app/"');
        expect(await page.getByLabel("Key", { exact: true }).inputValue()).toBe(name);
      }
      await page.context().close();
    });
  }

  test("a tab that is signed out prints a compaction at the present revision", async () => {
    await ann.reload();
    await signIn(ann, "ann");
    await ann.getByLabel("Preferences").click();
    await click(ann, "Sign out");
    const { header } = JSON.parse(await etcdctl("put /other y --write-out=json"));
    const { token } = JSON.parse(
      (await desk.members[0].post("/v3/auth/authenticate", '{"name":"admin","password":"secret"}')).body,
    );
    const memberID = /"MemberID" : (\d+)/.exec(await etcdctl("get /other --write-out=fields"))[1];
    await root.request.post(new URL("../v3/maintenance/alarm", root.url()).href, {
      headers: { authorization: token },
      data: { action: "ACTIVATE", memberID, alarm: "NOSPACE" },
    });
    await ann.locator("code", { hasText: new RegExp(`--at-least ${header.revision}$`) }).waitFor();
    await etcdctl("alarm disarm");
  });

  test("every tab notices that authentication was disabled", async () => {
    const signedIn = await open("#/access");
    await signIn(signedIn, "ann");
    await click(root, "Disable authentication…");
    await root.getByRole("dialog").waitFor();
    await click(root, "Disable authentication…");
    await ann.evaluate('location.hash = "#/access"');
    for (const page of [root, ann, signedIn]) await page.getByText("Authentication is disabled:").waitFor();
  });
});
