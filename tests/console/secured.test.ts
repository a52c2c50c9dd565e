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

  test("enabling authentication gives root a password that works, although it had none", async () => {
    root = await open("#/access");
    await click(root, "Enable authentication…");
    await root.getByLabel("New password for root").fill("secret");
    await root.getByLabel("Repeat it").fill("secrte");
    await click(root, "Enable authentication…");
    await expect.poll(() => shownOutcome(root)).toContain("The two passwords differ.");
    await screenshot(root, "enable-authentication");
    await root.getByLabel("Repeat it").fill("secret");
    await click(root, "Enable authentication…");
    await root.getByRole("heading", { name: "Sign in" }).waitFor();
    await signIn(root, "root");
    await root.getByText("Authentication is enabled.").waitFor();
    credentials = ["--user=root:secret"];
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

  test("a tab that is signed out prints a compaction at the present revision", async () => {
    await ann.getByLabel("Preferences").click();
    await click(ann, "Sign out");
    const { header } = JSON.parse(await etcdctl("put /other y --write-out=json"));
    const { token } = JSON.parse(
      (await desk.members[0].post("/v3/auth/authenticate", '{"name":"root","password":"secret"}')).body,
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
