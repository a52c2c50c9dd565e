import { expect, test } from "vitest";
import { stringFlag } from "./command.js";
import { nodeIo } from "./node-io.js";
import { runProgram } from "./program.js";
import { argumentsWithoutSecrets, withoutSecrets } from "./secrets.js";

test.each([
  ["dial https://u:p@h:1 and http://b:2/x@y", "dial https://xxxxx@h:1 and http://b:2/x@y"],
  ['"s3://key:a/b c@bucket"', '"s3://xxxxx@bucket"'],
  ["--endpoints=root:pw@[::1]:1", "--endpoints=xxxxx@[::1]:1"],
  ["https://h/x?a=1&access_token=t&b=2", "https://h/x?a=1&access_token=xxxxx&b=2"],
  ["ETCDCTL_PASSWORD=pw --auth-jwt-token=t", "ETCDCTL_PASSWORD=xxxxx --auth-jwt-token=xxxxx"],
])("%s is shown as %s", (text, shown) => expect(withoutSecrets(text)).toBe(shown));

test.each(['--password="" --initial-cluster-token=c', "http://h:2379 refused me@example.com", "http://h:1: ask a@b"])(
  "%s stays as it is",
  (text) => expect(withoutSecrets(text)).toBe(text),
);

test.each([
  ["get -password=Xyzzy", "in -password=xxxxx"],
  ["get -user=root:Xyzzy", "in -user=xxxxx"],
  ["get ---password=Xyzzy", "---password=xxxxx"],
  ["-password Xyzzy get", 'unknown command "xxxxx"'],
  ["--password= Xyzzy get", 'unknown command "xxxxx"'],
  ["--user=root:Xyzzy nonsense", 'unknown command "nonsense"'],
])("the complaint about %s has no secret", async (line, expected) => {
  const inheritedFlags = [stringFlag("user", ""), stringFlag("password", "")];
  const root = { name: "tool", short: "", inheritedFlags, commands: [{ name: "get", short: "", run: async () => {} }] };
  let output = "";
  const io = { ...nodeIo(), error: (text) => (output += text) };
  expect(await runProgram({ root, execute: (run) => run() }, line.split(" "), io)).toBe(1);
  expect(output).toContain(expected);
  expect(output).not.toContain("Xyzzy");
});

test.each([
  ["--user root:a:b get k", "--user root:xxxxx get k"],
  ["--user=root --password -a get k:v", "--user=root --password xxxxx get k:v"],
  ["make-mirror --dest-user=a:b --dest-password=c h:1", "make-mirror --dest-user=a:xxxxx --dest-password=xxxxx h:1"],
  ["--auth-jwt-token=a user add b:c", "--auth-jwt-token=xxxxx user add b:xxxxx"],
  ["user add b --new-user-password c", "user add b --new-user-password xxxxx"],
  ["--endpoints=h:1 watch a", "--endpoints=h:1 watch a"],
])("other users see %j as %j", (given, shown) => {
  expect(argumentsWithoutSecrets(given.split(" ")).join(" ")).toBe(shown);
});
