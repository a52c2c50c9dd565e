/** The console of a cluster that was secured as docs/operations/security.md says, with that page's commands. Needs Chromium. */

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Page } from "../../harness/kubernetes/page.js";
import { Member } from "../../harness/member.js";
import { freePort } from "../../harness/ports.js";
import { startChromium } from "../../harness/programs/chromium.js";
import { repository } from "../../harness/repository.js";
import { hindrances } from "./desk.js";

const manual = new Page("docs/operations/security.md");

test("the console acts as its certificate's user, and asks for a password with one without a common name", async () => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-console-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const env = { PATH: `${repository}/bin:${process.env.PATH}` };
  const run = (script, variables = {}) =>
    execFileSync("bash", ["-ec", script], { cwd: directory, env: { ...env, ...variables }, stdio: "pipe" });
  run(`${manual.block("etcdutl cert init")}etcdutl cert add certs --user console --no-common-name`);
  const member = await Member.start({
    name: "m1",
    command: [process.execPath, join(repository, "bin/etcd")],
    tls: { certificate: `${directory}/certs/members/m1/server.crt`, key: `${directory}/certs/members/m1/server.key` },
    flags: ["--memory", "--client-cert-auth", `--trusted-ca-file=${directory}/certs/members/m1/ca.crt`],
  });
  onTestFinished(() => member.close());
  run(`etcdctl put greeting hello\n${manual.block("etcdctl auth enable").replace(/^source .*/, "")}`, {
    ...{ ETCDCTL_ENDPOINTS: `https://${member.endpoint}`, ETCDCTL_CACERT: "certs/users/root/ca.crt" },
    ...{
      ETCDCTL_CERT: "certs/users/root/client.crt",
      ETCDCTL_KEY: "certs/users/root/client.key",
      ETCDCTL_COMMAND_TIMEOUT: "1m",
    },
  });

  const address = `127.0.0.1:${await freePort()}`;
  const serve = async (name) => {
    const [, line] = manual.block("etcd console", { "10.0.0.1:2379": member.endpoint }).split("\n");
    const command = `exec ${line} --listen-addr=${address}`;
    const child = spawn("bash", ["-c", command], { env, cwd: join(directory, "certs/users", name) });
    onTestFinished(() => void child.kill());
    let log = "";
    child.stderr.on("data", (text) => (log += text));
    await expect.poll(() => log, { timeout: 60_000 }).toContain("the console is ready");
    return { child, url: /http:[^"]*\/console\//.exec(log)[0] };
  };
  const browser = await startChromium();
  onTestFinished(() => browser.close());
  const page = await browser.newPage();

  const withRoot = await serve("root");
  await page.goto(withRoot.url);
  await page.getByText("greeting").first().waitFor();
  await page.getByLabel("Preferences").getByText("root").waitFor();
  expect(await hindrances(page)).toEqual([]);
  withRoot.child.kill();
  await once(withRoot.child, "exit");

  await page.goto((await serve("console")).url);
  await page.getByLabel("User").fill("root");
  await page.getByLabel("Password").fill("change-this-password");
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.getByText("greeting").first().waitFor();
});
