import { expect, test } from "vitest";
import { readConfigFile } from "./config-file.js";
import { loadConfig } from "./load-config.js";

function load(flags: string, { file = "", environment = {}, paths = [] } = {}) {
  const argv = [...flags.split(" ").filter(Boolean), ...(file ? ["--config-file=c"] : [])];
  const readFile = (_path, notes) => readConfigFile(file, notes);
  return loadConfig({
    argv,
    environment,
    host: { defaultHost: undefined, exists: (path) => paths.includes(path) },
    readFile,
    version: "",
  });
}
function outcome(flags: string, input = {}) {
  const result = load(flags, input);
  return result.kind === "refused" ? result.error : result.kind;
}

const clientFile = (scheme = "https") =>
  `listen-client-urls: ${scheme}://127.0.0.1:1\nadvertise-client-urls: ${scheme}://127.0.0.1:1\nclient-transport-security:\n  cert-file: c\n  key-file: k\n`;
const peerFile = "listen-peer-urls: https://127.0.0.1:2\npeer-transport-security:\n  cert-file: c\n  key-file: k\n";
const clientFlags = "--listen-client-urls=https://127.0.0.1:1 --advertise-client-urls=https://127.0.0.1:1";
const peerFlags = "--listen-peer-urls=https://127.0.0.1:2";
const recipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";
const inClients = "in the file's section client-transport-security";
const inPeers = "in the file's section peer-transport-security";

test.each([
  [`${clientFile()}client-cert-auth: true`, `set client-cert-auth ${inClients}`],
  [`${clientFile()}  client_cert_auth: yes`, `set client-cert-auth ${inClients}`],
  [`${clientFile()}  client-cert-auth: true\nclient-crl-file: r`, `set crl-file ${inClients}`],
  [`${clientFile()}  client-cert-auth: true\n  client-crl-file: r`, `set crl-file ${inClients}`],
  [`${clientFile()}  client-cert-auth: true\n  ca-file: ca`, `set trusted-ca-file ${inClients}`],
  [`${clientFile()}allowed-hostname: [a]`, `set allowed-hostname ${inClients}`],
  [`${clientFile()}  tls-min-version: TLS1.3`, "set tls-min-version at the top level"],
  [`${peerFile}peer-client-cert-auth: true`, `set client-cert-auth ${inPeers}`],
  [`${peerFile}  peer-client-cert-auth: true`, `set client-cert-auth ${inPeers}`],
  [`${peerFile}  trusted-ca-file: ca\n  allowed-cns: [a]`, `set allowed-cn ${inPeers}`],
  [`${peerFile}  client-auth: true`, `set client-cert-auth ${inPeers}`],
  [`backup-url: s3://b/p\nbackup:\n  recipient: ${recipient}`, "set backup-recipient at the top level"],
  [`backup-url: s3://b/p\nencrypt-to: [${recipient}, ${recipient}]`, "set backup-recipient at the top level"],
  ["audit:\n  log: a.log", "set audit-log at the top level"],
  ["backup-url: s3://b/p\nbackup-recipients: [age1a]", "set backup-recipient at the top level"],
])("a misplaced protection stops the start: %j", (file, remedy) => {
  expect(outcome("", { file })).toContain(remedy);
});

test.each([
  `${clientFile()}  client-cert-auth: true\nclient-cert-auth: true`,
  `${clientFile()}  trusted-ca-file: ca\nclient-cert-auth: true\ntrusted-ca-file: ca`,
  `${clientFile()}client-cert-auth: false\ntrusted-ca-file:\nclient-crl-file: ""\nunknown: 1`,
  `${clientFile("http")}client-cert-auth: true\nclient-crl-file: r`,
  `${peerFile}  client-cert-auth: true\n  peer-client-cert-auth: true`,
])("a misplaced key that changes nothing does not: %j", (file) => {
  expect(outcome("", { file })).toBe("run");
});

test("the file has keys for the revocation lists", () => {
  const keys = (name) => `  client-cert-auth: true\n  crl-file: ${name}\n`;
  expect(load("", { file: clientFile() + keys("a") + peerFile + keys("b") })).toMatchObject({
    config: { clientTls: { crlFile: "a" }, peerTls: { crlFile: "b" } },
  });
});

test("a flag or variable beside the file stops the start, unless the file has the protection too", () => {
  const environment = { ETCD_CLIENT_CERT_AUTH: "true" };
  expect(outcome("--client-cert-auth", { file: clientFile() })).toMatch(/^--client-cert-auth beside --config-file/);
  expect(outcome("", { file: clientFile(), environment })).toMatch(/^the variable ETCD_CLIENT_CERT_AUTH beside/);
  const file = `${clientFile()}  client-cert-auth: true`;
  expect(outcome("--client-crl-file=r", { file })).toContain(`set crl-file ${inClients}`);
  expect(outcome("--client-cert-auth --name=a", { file, environment })).toBe("run");
  expect(outcome("--client-cert-auth=false", { file: clientFile() })).toBe("run");
});

test.each([
  [`${clientFlags} --auto-tls --client-cert-auth`, "--client-cert-auth has no effect with --auto-tls"],
  [`${clientFlags} --auto-tls --trusted-ca-file=ca`, "--trusted-ca-file has no effect with --auto-tls"],
  [`${peerFlags} --peer-auto-tls --peer-client-cert-auth`, "has no effect with --peer-auto-tls"],
  [`${clientFlags} --cert-file=c --key-file=k --client-crl-file=r`, "no certificate is asked for"],
  [`${peerFlags} --peer-cert-file=c --peer-key-file=k --peer-cert-allowed-cn=a`, "does not check incoming connections"],
  ["--cert-file=c --key-file=k --client-cert-auth --trusted-ca-file=ca", "no effect on the default client URL"],
  [`${clientFlags.replaceAll("https", "http")} --cert-file=c --key-file=k --client-cert-auth`, /^run$/],
  ["--cert-file=c --key-file=k", /^run$/],
  [`${clientFlags} --auto-tls --cert-file=c --key-file=k --client-cert-auth`, /^run$/],
  [`${clientFlags} --auto-tls`, /^run$/],
  ["--listen-peer-urls=http://127.0.0.1:2 --peer-auto-tls --peer-client-cert-auth", /^run$/],
])("%s: %s", (flags, expected) => {
  expect(outcome(flags)).toMatch(expected);
});

const secured = `${clientFlags} --cert-file=c --key-file=k ${peerFlags} --peer-auto-tls --backup-url=s3://b/p`;

test.each([
  ["ETCD_BACKUP_RECIPIENTS", "ETCD_BACKUP_RECIPIENT"],
  ["ETCD_BACKUP_RECIPEINT", "ETCD_BACKUP_RECIPIENT"],
  ["ETCD_CLIENT_CERTAUTH", "ETCD_CLIENT_CERT_AUTH"],
  ["etcd_client_cert_auth", "ETCD_CLIENT_CERT_AUTH"],
  ["ETCD_PEER_CERT_AUTH", "ETCD_PEER_CLIENT_CERT_AUTH"],
  ["ETCD_CLIENT_AUTH", "ETCD_CLIENT_CERT_AUTH"],
  ["ETCD_CLIENT_TRUSTED_CA_FILE", "ETCD_TRUSTED_CA_FILE"],
  ["ETCD_AUDIT_LOGS", "ETCD_AUDIT_LOG"],
])("%s stops the start", (name, meant) => {
  expect(outcome(secured, { environment: { [name]: "true" } })).toContain(`name it ${meant},`);
});

test("so does a variable with a key of age, or with the first root password", () => {
  const environment = { ETCD_BACKUP_AGE_RECIPIENT: recipient };
  expect(outcome(secured, { environment })).toContain("name it ETCD_BACKUP_RECIPIENT,");
  expect(outcome(`${secured} --backup-recipient=${recipient}`, { environment })).toBe("run");
  expect(outcome(secured, { environment: { ETCD_UPLOAD: `age -r ${recipient}` } })).toBe("run");
  expect(outcome("", { environment: { ETCD_INITIAL_ROOT_PASSWORD: "x" } })).toContain(
    "a file with the password in ETCD_INITIAL_ROOT_PASSWORD_FILE",
  );
});

test("a near miss of a switch counts only with the value of a switch", () => {
  const environment = { ETCD_CLIENT_CERT_PATH: "/etc/ssl/client.pem", ETCD_CLIENT_AUTH: "user:password" };
  for (const flags of ["", secured]) expect(outcome(flags, { environment })).toBe("run");
  expect(outcome("", { file: `${clientFile()}client-cert-auth: required` })).toContain("is ignored");
});

test("a name that may be a client's counts only on a TLS port that asks for no certificate", () => {
  const environment = { ETCD_CLIENT_AUTH: "true", ETCD_CLIENT_TRUSTED_CA_FILE: "ca" };
  for (const flags of ["", `${secured} --trusted-ca-file=ca`]) expect(outcome(flags, { environment })).toBe("run");
});

test("other variables do not", () => {
  const service = [
    "SERVICE_HOST",
    "SERVICE_PORT",
    "SERVICE_PORT_CLIENT",
    "PORT",
    "PORT_2379_TCP",
    "PORT_2379_TCP_ADDR",
  ];
  const scripts = ["PEER_CRT_FILE", "CLIENT_CA_FILE", "CA_FILE", "PEER_CA_FILE", "DATA_DIRS", "ROOT_PASSWORD"];
  const names = [...["", "CLIENT_", "PEER_"].flatMap((part) => service.map((name) => part + name)), ...scripts];
  const environment = Object.fromEntries(names.map((name) => [`ETCD_${name}`, "1"]));
  expect(outcome(secured, { environment })).toBe("run");
  const misspelt = { environment: { ETCD_BACKUP_RECIPIENTS: "age1a" } };
  expect(outcome("", misspelt)).toBe("run");
  expect(outcome(`${secured} --backup-recipient=age1a`, misspelt)).toBe("run");
});

test.each([
  [{ environment: { ETCD_BACKUP_URI: "s3://b/p" } }, "name it ETCD_BACKUP_URL,"],
  [{ file: "backup:\n  url: file:///b" }, "set backup-url at the top level"],
  [{ file: "name: a", environment: { ETCD_BACKUP_URL: "s3://b/p" } }, "set backup-url at the top level"],
  [{ environment: { ETCD_DATA_DRI: "/var/lib/etcd" } }, "name it ETCD_DATA_DIR,"],
  [{ environment: { ETCD_DATADIR: "/var/lib/etcd" } }, "name it ETCD_DATA_DIR,"],
  [{ file: "data_dir: data" }, "would keep its data in the working directory; set data-dir at the top level"],
])("an ignored place for the backups or the data stops the start: %j", (input, remedy) => {
  expect(outcome("", input)).toContain(remedy);
});

test.each([
  ["", { file: "data_dir: /var/lib/etcd", paths: ["default.etcd/member"] }],
  ["--data-dir=/a", { environment: { ETCD_DATADIR: "/b" } }],
  ["--memory", { environment: { ETCD_DATADIR: "/b" } }],
  ["--backup-url=s3://b/p", { environment: { ETCD_BACKUP_URI: "s3://b/q" } }],
  ["", { environment: { ETCD_BACKUP_URI: "https://hooks.example.test/backup", ETCD_WALDIR: "/wal" } }],
  ["", { environment: { ETCD_DATA_PORT: "tcp://10.0.0.1:1", ETCD_BACKUP_PORT: "tcp://10.0.0.1:1" } }],
])("a member that has data, or loses nothing by the setting, starts: %s %j", (flags, input) => {
  expect(outcome(flags, input)).toBe("run");
});

test.each([
  "--initial-cluster=default=http://localhost:2380",
  "--name=etcd-0 --join=etcd.svc --cluster-size=3 --join-token-file=t",
])("ETCD_DISCOVERY changes nothing beside %s", (flags) => {
  const { config } = load(flags, { environment: { ETCD_DISCOVERY: "https://discovery.example.test/token" } });
  expect(config.initialCluster).toBe(load(flags).config.initialCluster);
});
