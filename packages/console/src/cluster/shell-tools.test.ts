import { execFileSync } from "node:child_process";
import { diagnosisWords, remedyFor } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { shellTools } from "./shell-tools.js";

const member = { id: "1", name: "m1", peerUrls: [], clientUrls: ["https://c1"], probe: { kind: "responded" } };
const tools = shellTools({ isAuthEnabled: true, mayUseTls: true });
const context = { state: { members: [member] }, words: diagnosisWords, revision: 5, isAuthEnabled: true, tools };

test("no command has a global flag of etcdctl, which is fatal beside its variable", () => {
  const commands = [{ kind: "noSpace" }, { kind: "disputed" }]
    .flatMap((finding) => remedyFor(finding, context))
    .flatMap((step) => step.commands);
  expect(commands.join()).not.toMatch(/--(endpoints|user|command-timeout|write-out)/);
  expect(commands).toContain(
    `ETCDCTL_COMMAND_TIMEOUT=10m ETCDCTL_ENDPOINTS=https://c1 ETCDCTL_USER="\${ETCDCTL_USER:-root}" etcdctl defrag`,
  );
});

test("curl gets the files that the shell has for etcdctl", () => {
  const env = { PATH: process.env.PATH, ETCDCTL_CACERT: "my ca.crt" };
  expect(execFileSync("sh", ["-c", `printf '%s,' ${tools.curl}`], { env, encoding: "utf8" })).toBe(
    "curl,--cacert,my ca.crt,",
  );
});
