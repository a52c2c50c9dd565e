/** No output of a log stops a member or a proxy, or keeps it from ending. */

import { execFileSync, spawnSync } from "node:child_process";
import * as fs from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { Program, removeAll } from "../../harness/operate/program.js";

const patience = { timeout: 60_000 };
let program: Program;

beforeEach(async () => {
  program = await Program.place("ours");
});
afterEach(removeAll);

const pathOf = (name: string) => join(program.directory, name);
const shell = (script: string) => ({ under: ["sh", "-c", script, "sh"] });
const withMounts = (script: string) => ({ under: ["unshare", "-rm", ...shell(`${script}; exec "$@"`).under] });
const parsed = (text: string) =>
  text
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));

async function post(path: string, body: object) {
  const request = { method: "POST", body: JSON.stringify(body), signal: AbortSignal.timeout(20_000) };
  const response = await fetch(`${program.clientUrl}/v3/${path}`, request);
  return { status: response.status, body: await response.json() };
}

const serves = () => expect.poll(async () => (await post("kv/put", { key: "YQ==" })).status, patience).toBe(200);

/** Each update of the member's URLs logs about 30 KB. */
async function logMuch(count: number) {
  const [{ ID }] = (await post("cluster/member/list", {})).body.members;
  const peerURLs = Array.from({ length: 30 }, (_, n) => `unix://${"a".repeat(1000)}${n}`);
  for (let n = 0; n < count; n++) expect((await post("cluster/member/update", { ID, peerURLs })).status).toBe(200);
}

/** Makes a FIFO that is full, and returns a function that starts to read it. */
function stalledPipe() {
  execFileSync("mkfifo", [pathOf("pipe")]);
  const fd = fs.openSync(pathOf("pipe"), fs.constants.O_RDWR | fs.constants.O_NONBLOCK);
  fs.writeSync(fd, " ".repeat(2 ** 21));
  let socket: Socket | undefined;
  onTestFinished(() => void (socket?.destroy() ?? fs.closeSync(fd)));
  return () => {
    const chunks: Buffer[] = [];
    socket = new Socket({ fd }).on("data", (chunk) => chunks.push(chunk));
    return () => Buffer.concat(chunks).toString();
  };
}

test.each(["stderr", "pipe"])(
  "a member whose %s is not read serves, and later says what it dropped",
  async (output) => {
    const resume = stalledPipe();
    program.start({ "log-outputs": output }, shell('exec "$@" 2>pipe'));
    await serves();
    await logMuch(90);
    const text = resume();
    await expect.poll(() => text().includes("dropped log lines"), patience).toBe(true);
    const lines = parsed(text());
    const written = lines.filter(({ msg }) => msg === "updated member").length;
    expect(written).toBeLessThan(90);
    expect(lines.find(({ dropped }) => dropped).dropped).toBeGreaterThanOrEqual(90 - written);
  },
);

test("stalled outputs do not delay the end by more than seconds", async () => {
  stalledPipe();
  execFileSync("mkfifo", [pathOf("unopened")]);
  program.start({ "log-outputs": "stderr,pipe,unopened,file", "audit-log": "pipe" }, shell('exec "$@" 2>pipe'));
  await serves();
  void program.stop();
  expect(await program.ended()).toBe("SIGTERM");
  expect(parsed(fs.readFileSync(pathOf("file"), "utf8")).at(-1).msg).toBe("closed etcd server");
});

test("a fatal line reaches the outputs that accept it", async () => {
  stalledPipe();
  const flags = { "log-outputs": "/dev/full,pipe,stderr,stdout,to-file", "listen-peer-urls": program.clientUrl };
  expect(await program.start(flags, shell('exec "$@" 2>pipe >out')).ended(60_000)).toBe("exit 1");
  for (const name of ["out", "to-file"]) expect(fs.readFileSync(pathOf(name), "utf8")).toMatch(/"fatal".*in use/);
});

test("without a journal, the cause of a failed start goes to standard error", async () => {
  const flags = { "log-outputs": "systemd/journal", "listen-peer-urls": program.clientUrl };
  expect(await program.start(flags, withMounts("mount -t tmpfs none /run || exit 9")).ended(60_000)).toBe("exit 1");
  expect(program.reason).toContain("in use");
});

test("a member starts with a full log volume, and logs whole lines when there is room", async () => {
  const fill = "mkdir logs; mount -t tmpfs -o size=64k none logs || exit 9; head -c 57344 /dev/zero >logs/filler";
  program.start({ "log-outputs": "logs/log" }, withMounts(fill));
  await serves();
  await logMuch(2);
  expect(await program.says("ENOSPC")).toBe(true);
  const volume = `/proc/${program.pid}/cwd/logs`;
  fs.rmSync(`${volume}/filler`);
  await logMuch(1);
  const messages = () => parsed(fs.readFileSync(`${volume}/log`, "utf8")).map(({ msg }) => msg);
  await expect.poll(messages, patience).toEqual(expect.arrayContaining(["dropped log lines", "updated member"]));
});

test("the threads of log files fit into a limited address space", async () => {
  program.start({ "log-outputs": "stderr,first,second" }, shell('ulimit -v 2000000; exec "$@" 2>errors'));
  await serves();
  await logMuch(1);
  await expect.poll(() => fs.readFileSync(pathOf("second"), "utf8"), patience).toContain("updated member");
});

test.each([
  ["an embedding program keeps its exit code", "", 7],
  ["a program of ours is killed", "exit.killIfLogBlocksExit();", "SIGKILL"],
])("when a log's thread does not end in time, %s", (_, setup, expected) => {
  const script = `import * as exit from "${new URL("../../packages/server/dist/platform/log/exit.js", import.meta.url)}";
    ${setup} exit.logThreads.add({ close() {}, isWorking: () => true }); process.exit(7);`;
  const { status, signal } = spawnSync(process.execPath, ["--input-type=module", "--eval", script]);
  expect(status ?? signal).toBe(expected);
});

test("a proxy whose standard error is not read serves and ends", async () => {
  stalledPipe();
  const member = await Program.place("ours");
  await member.start().ready();
  const flags = `--endpoints=127.0.0.1:${member.port} --listen-addr=127.0.0.1:${program.port}`;
  program.start({}, shell(`exec "$1" "$2" gateway start ${flags} 2>pipe`));
  await serves();
  void program.stop();
  expect(await program.ended()).toBe("SIGTERM");
});
