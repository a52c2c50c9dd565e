import { expect, it } from "vitest";
import { readConfigFile } from "./config-file.js";
import { loadConfig } from "./load-config.js";
import { shownCommandLine, shownValue } from "./shown-values.js";

it("shows flags without what is secret in them", () => {
  const shown = (...flags: string[]) => shownCommandLine(["node", "etcd", ...flags]).slice(2);
  expect(shownCommandLine(["node", "etcd"])).toEqual(["node", "etcd"]);
  expect(shown("--name=a", "-data-dir", "/x", "--memory", "--initial-cluster-token=c")).toEqual([
    "--name=a",
    "-data-dir",
    "/x",
    "--memory",
    "--initial-cluster-token=c",
  ]);
  expect(shown("--discovery-password=a=b\nc", "-discovery-password", "abc", "--discovery-token=t")).toEqual([
    "--discovery-password=xxxxx",
    "-discovery-password",
    "xxxxx",
    "--discovery-token=xxxxx",
  ]);
  expect(shown("--listen-client-urls=http://u:p@a:1,http://b:2,https://v:q@q@c:3/d@e")).toEqual([
    "--listen-client-urls=http://xxxxx@a:1,http://b:2,https://xxxxx@c:3/d@e",
  ]);
});

it("does not show a command, which may have keys in it", () => {
  expect(shownCommandLine(["node", "etcd", "--backup-copy-command", "put --key=k"]).at(-1)).toBe("xxxxx");
  expect(shownValue("ETCD_BACKUP_COPY_COMMAND", "put --key=k")).toBe("xxxxx");
});

it("does not show the recipients of backups", () => {
  const shown = shownCommandLine(["node", "etcd", "--backup-recipient=age1a", "-backup-recipient", "age1b"]);
  expect(shown.slice(2)).toEqual(["--backup-recipient=xxxxx", "-backup-recipient", "xxxxx"]);
});

it("shows nothing that a program around the member was told", () => {
  expect(shownCommandLine(["node", "app.js", "--api-key=k", "--api-key", "k", "k", "--name", "a", "k"])).toEqual([
    "node",
    "app.js",
    "--api-key=xxxxx",
    "--api-key",
    "xxxxx",
    "xxxxx",
    "--name",
    "a",
    "xxxxx",
  ]);
});

it("knows secrets by their names", () => {
  const names = ["ETCD_ROOT_PASSWORD", "ETCD_DISCOVERY_TOKEN", "ETCD_CLIENT_SECRET", "ETCD_INITIAL_CLUSTER_TOKEN"];
  expect(names.map((name) => shownValue(name, "a"))).toEqual(["xxxxx", "xxxxx", "xxxxx", "a"]);
});

it.each([
  "--discovery-password -Xyzzy",
  "--discovery-password --Xyzzy=Xyzzy",
  "-discovery-token -Xyzzy",
  "--discovery-password --name --discovery-token Xyzzy",
  "--discovery-user=root:Xyzzy",
  "--name --discovery-password=Xyzzy",
  "--backup-url s3://key:Xyzzy/Xyzzy@bucket/prefix",
  "--restore-from https://host/file?X-Amz-Signature=Xyzzy",
  "--discovery-endpoints a:1,root:Xyzzy@host:2379",
  "--foreign -Xyzzy",
  "--foreign --Xyzzy",
  "-pXyzzy",
])("shows no secret in %s", (line) => {
  expect(shownCommandLine(["node", "etcd", ...line.split(" "), "--memory"]).join(" ")).toMatch(
    /^(?!.*Xyzzy).*xxxxx.* --memory$/,
  );
});

const load = (line: string, environment = {}, file = "") =>
  JSON.stringify(
    loadConfig({
      argv: line.split(" ").filter((word) => word !== ""),
      environment,
      host: { defaultHost: undefined },
      readFile: (_path, notes) => readConfigFile(file, notes),
      version: "",
    }),
    (name, value) => (name === "config" ? undefined : value),
  );

it.each([
  "---discovery-password=Xyzzy",
  "-- --discovery-password=Xyzzy",
  "--discovery-password= Xyzzy",
  "--discovery-password two Xyzzy",
  "--name --discovery-password Xyzzy",
  "--max-wals --discovery-password=Xyzzy",
  "--listen-client-urls=ftp://u:Xyzzy@h:1",
])("repeats no secret in the complaint about %s", (line) => {
  expect(load(line)).toMatch(/^(?!.*Xyzzy).*xxxxx/);
});

it("shows no secret of a misspelt variable or of a file that is wrong", () => {
  expect(load("", { ETCD_DISCOVERY_PASWORD: "Xyzzy" })).toMatch(/^(?!.*Xyzzy).*ETCD_DISCOVERY_PASWORD/);
  for (const entry of [": *Xyzzy", ": |Xyzzy", ": “Xyzzy”", ": !Xyzzy!x y", ":Xyzzy", ': "\\uXyzzy"']) {
    for (const file of [`discovery-config:\n  token${entry}`, `discovery-config: {token${entry}}`]) {
      expect(load("--config-file=f", {}, file)).not.toMatch(/Xyz/i);
    }
  }
});
