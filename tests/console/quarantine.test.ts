/** A browser speaks HTTP/2 over TLS, which a quarantined member refuses. Needs Chromium, openssl and Go etcd. */

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { damagedKey, startDamagedCluster } from "../../harness/data-files/damaged-cluster.js";
import { startChromium } from "../../harness/programs/chromium.js";

test("the console falls back to HTTP/1.1 and says that its member is quarantined", async () => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-console-tls-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const selfSigned = { certificate: join(directory, "member.crt"), key: join(directory, "member.key") };
  const request = "req -x509 -newkey rsa:2048 -nodes -subj /CN=member -addext subjectAltName=IP:127.0.0.1".split(" ");
  execFileSync("openssl", [...request, "-out", selfSigned.certificate, "-keyout", selfSigned.key], { stdio: "ignore" });
  const cluster = await startDamagedCluster({ peers: "go", isSecure: true, selfSigned });
  onTestFinished(cluster.close);
  const browser = await startChromium();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ ignoreHTTPSErrors: true });
  const protocol = () => page.evaluate('performance.getEntriesByType("navigation")[0].nextHopProtocol');
  await page.goto(`${cluster.urls[0]}/console/#/key/${damagedKey}`);
  expect(await protocol()).toBe("h2");
  await page.getByText("This member is quarantined").first().waitFor();
  await page.reload();
  expect(await protocol()).toBe("http/1.1");
  await page.getByText("This member is quarantined").first().waitFor();
});
