/** etcdctl against our member: its commands in one process, the launcher in another. */

import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Io, nodeIo, run } from "@etcd-ts/ctl";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { ourMember, type Server } from "../../harness/contract/client-servers.js";
import { etcdctl } from "../../harness/programs/etcdctl.js";

const root = join(import.meta.dirname, "..", "..");

describe("etcdctl", () => {
  let server: Server;
  beforeAll(async () => {
    server = await ourMember.start();
  });
  afterAll(async () => {
    await server?.close();
  });
  beforeEach(async () => {
    await ctl(["del", "", "--prefix"]);
  });

  interface Outcome {
    readonly exit: number;
    readonly out: string;
    readonly error: string;
  }

  async function ctl(argv: readonly string[], input = "", interruption?: AbortSignal): Promise<Outcome> {
    const [out, error]: [Buffer[], string[]] = [[], []];
    const io: Io = {
      ...nodeIo(),
      environment: { ETCDCTL_ENDPOINTS: server.endpoint },
      out: (text) => void out.push(Buffer.from(text)),
      error: (text) => void error.push(text),
      readInput: async () => Buffer.from(input),
      lines: () => lines(input),
      interruption: () => interruption ?? new AbortController().signal,
    };
    const exit = await run(argv, io);
    return { exit, out: Buffer.concat(out).toString(), error: error.join("") };
  }

  async function* lines(input: string): AsyncGenerator<string> {
    yield* input.split("\n");
  }

  it("puts, gets and deletes", async () => {
    expect(await ctl(["put", "a", "1"])).toEqual({ exit: 0, out: "OK\n", error: "" });
    expect((await ctl(["put", "a", "--prev-kv"], "from input")).out).toBe("OK\na\n1\n");
    expect((await ctl(["get", "a"])).out).toBe("a\nfrom input\n");
    expect((await ctl(["get", "--prefix", "", "--keys-only", "-w=simple"])).out).toBe("a\n\n");
    expect((await ctl(["get", "a", "--hex", "--print-value-only"])).out).toBe(
      `${"\\x66\\x72\\x6f\\x6d\\x20"}\\x69\\x6e\\x70\\x75\\x74\n`,
    );
    const { kvs } = JSON.parse((await ctl(["get", "a", "-w", "json"])).out);
    expect(kvs).toMatchObject([{ key: "YQ==", version: 2, value: "ZnJvbSBpbnB1dA==" }]);
    expect((await ctl(["del", "a"])).out).toBe("1\n");
  });

  it("takes a password from the first line of an input that stays open", async () => {
    const words = ["user", "add", "someone", "--interactive=false", "--endpoints", server.endpoint];
    const child = spawn(process.execPath, [join(root, "bin/etcdctl"), ...words], {
      stdio: ["pipe", "ignore", "inherit"],
    });
    try {
      child.stdin.write("password\n");
      expect(await once(child, "exit")).toEqual([0, null]);
    } finally {
      child.kill();
    }
  });

  it("says what is wrong, with etcd's exit codes", async () => {
    expect(await ctl(["nonsense"])).toMatchObject({
      exit: 1,
      error: expect.stringContaining('unknown command "nonsense"'),
    });
    expect(await ctl(["get"])).toMatchObject({ exit: 128 });
    expect(await ctl(["get", "a", "-w", "table"])).toMatchObject({
      exit: 4,
      error: "Error: table not supported as output format\n",
    });
    expect(await ctl(["get", "a", "--rev=99999"])).toMatchObject({
      exit: 1,
      error: "Error: etcdserver: mvcc: required revision is a future revision\n",
    });
    expect(await ctl(["lease", "keep-alive", "--once", "1"])).toMatchObject({ exit: 2 });
    expect(await ctl(["txn"], "garbage\n\n\n\n")).toMatchObject({ exit: 3 });
    expect(await ctl(["get", "a", "--endpoints", "x"])).toMatchObject({
      exit: 1,
      error: expect.stringContaining("conflicting"),
    });
  });

  it("does transactions", async () => {
    const text = 'version("k") = "0"\n\nput k v\nget k\n\nget k\n\n';
    expect((await ctl(["txn"], text)).out).toBe("SUCCESS\n\nOK\n\nk\nv\n");
    expect((await ctl(["txn"], text)).out).toBe("FAILURE\n\nk\nv\n");
  });

  it("manages leases", async () => {
    const id =
      /^lease ([0-9a-f]{16}) granted with TTL\(60s\)\n$/.exec((await ctl(["lease", "grant", "60"])).out)?.[1] ?? "";
    await ctl(["put", "l", "x", `--lease=${id}`]);
    expect((await ctl(["lease", "timetolive", id, "--keys"])).out).toMatch(
      /remaining\(\d+s\), attached keys\(\[l\]\)\n$/,
    );
    expect((await ctl(["lease", "list"])).out).toContain(`${id}\n`);
    expect((await ctl(["lease", "revoke", id])).out).toBe(`lease ${id} revoked\n`);
    expect((await ctl(["get", "l"])).out).toBe("");
  });

  it("shows the cluster", async () => {
    expect((await ctl(["member", "list"])).out).toMatch(/^[0-9a-f]+, started, default, http:\S+, http:\S+, false\n$/);
    const table = (await ctl(["endpoint", "status", "-w", "table"])).out.split("\n");
    expect(table.map((line) => line.charAt(0))).toEqual(["┌", "│", "├", "│", "└", ""]);
    expect(await ctl(["endpoint", "health"])).toMatchObject({ exit: 0, out: expect.stringContaining(" is healthy: ") });
    expect((await ctl(["alarm", "list", "-w", "fields"])).out).toMatch(/^"ClusterID" : \d+\n/);
  });

  it("runs a command under a lock, with its exit code", async () => {
    expect((await ctl(["lock", "l", "true"])).exit).toBe(0);
    expect(await ctl(["lock", "l", "--", "sh", "-c", "exit 7"])).toMatchObject({
      exit: 7,
      error: "Error: exit status 7\n",
    });
    expect((await ctl(["get", "l/", "--prefix"])).out).toBe("");
  });

  it.runIf(process.platform === "linux").each([
    ["SIGTERM", "", "term\n"],
    ["SIGKILL", "trap '' TERM;", ""],
  ])(
    "stops a command and its children with %s when the lock is lost",
    async (_signal, trap, noted) => {
      const directory = mkdtempSync(join(tmpdir(), "etcdctl-"));
      const [pidFile, log] = [join(directory, "pid"), join(directory, "log")];
      const script = `: >${log}; trap 'echo term >${log}; exit' TERM; ${trap} sleep 600 & echo $! >${pidFile}; wait`;
      const running = ctl(["lock", "l", "--", "sh", "-c", script]);
      await expect.poll(() => readFileSync(pidFile, "utf8"), { timeout: 30_000 }).toMatch(/\n/);
      await ctl(["del", "l/", "--prefix"]);
      expect(await running).toMatchObject({ exit: 1, error: expect.stringContaining('the lock "l" was lost') });
      const status = `/proc/${readFileSync(pidFile, "utf8").trim()}/status`;
      await expect
        .poll(() => !existsSync(status) || /zombie/.test(readFileSync(status, "utf8")), { timeout: 30_000 })
        .toBe(true);
      expect(readFileSync(log, "utf8")).toBe(noted);
      rmSync(directory, { recursive: true });
    },
    60_000,
  );

  /** Starts `etcdctl lock`, whose script prints a line. `ended` waits for every process that has inherited the output. */
  async function startLock(endpoint, script, ...flags) {
    const words = [
      join(root, "bin/etcdctl"),
      `--endpoints=${endpoint}`,
      "lock",
      ...flags,
      "l",
      "--",
      "sh",
      "-c",
      script,
    ];
    const child = spawn(process.execPath, words);
    let error = "";
    child.stderr.on("data", (text) => (error += text));
    const ended = once(child, "close").then(([exit, signal]) => ({ exit, signal, error }));
    await once(child.stdout, "data");
    return { child, ended };
  }

  it.runIf(process.platform === "linux").each(["SIGHUP", "SIGTERM"] as const)(
    "stops the command before %s ends the holder of its lock",
    async (signal) => {
      const { child, ended } = await startLock(server.endpoint, "sleep 100 & sleep 0.1; echo; wait");
      // The first SIGTERM lets the command finish under the lock.
      const repeating = setInterval(() => child.kill(signal), 100);
      expect(await ended.finally(() => clearInterval(repeating))).toMatchObject({ signal });
    },
    60_000,
  );

  it.runIf(process.platform === "linux")(
    "stops a process whose parent has ended when the lock is lost",
    async () => {
      const { ended } = await startLock(server.endpoint, "(sleep 100 &); echo; exec sleep 100");
      await ctl(["del", "l/", "--prefix"]);
      expect(await ended).toMatchObject({ exit: 1, error: expect.stringContaining('the lock "l" was lost') });
    },
    60_000,
  );

  it("says that a lock could not be renewed during an outage", async () => {
    const other = await ourMember.start();
    const { ended } = await startLock(other.endpoint, "echo; exec sleep 100", "--ttl=5").finally(() => other.close());
    expect(await ended).toMatchObject({ exit: 1, error: expect.stringContaining('"l" could not be renewed') });
  }, 60_000);

  it.runIf(process.platform === "linux")(
    "takes its password out of what ps shows",
    async () => {
      const words = [join(root, "bin/etcdctl"), `--endpoints=${server.endpoint}`, "--user", "root:Xyzzy", "lock", "ps"];
      const child = spawn(process.execPath, words);
      await once(child.stdout, "data");
      const shown = readFileSync(`/proc/${child.pid}/cmdline`, "utf8");
      child.kill();
      await once(child, "exit");
      expect(shown).toContain("--user root:xxxxx lock ps");
      expect(shown).not.toContain("Xyzzy");
    },
    60_000,
  );

  it("takes endpoints whose quotes an environment file has kept, and no default in place of wrong ones", async () => {
    const { endpoint } = server;
    for (const quoted of [`"${endpoint}"`, `"${endpoint}","${endpoint}"`, `"${endpoint},${endpoint}"`]) {
      expect(await etcdctl(quoted, ["put", "k", "v"])).toEqual({ exit: 0, out: "OK\n", error: "" });
    }
    const refused = { exit: 128, out: "", error: expect.stringContaining("ETCDCTL_ENDPOINTS: invalid argument") };
    expect(await etcdctl(`"${endpoint}`, ["put", "k", "v"])).toEqual(refused);
  });

  it("gives up a lock and a leadership when it is interrupted", async () => {
    for (const [argv, prefix] of [
      [["lock", "x"], "x/"],
      [["elect", "e", "me"], "e/"],
    ] as const) {
      const controller = new AbortController();
      const holding = ctl(argv, "", controller.signal);
      while ((await ctl(["get", prefix, "--prefix"])).out === "");
      controller.abort();
      expect(await holding).toMatchObject({ exit: 0, out: expect.stringMatching(new RegExp(`^${prefix}`)) });
      expect((await ctl(["get", prefix, "--prefix"])).out).toBe("");
    }
  });

  it("saves a snapshot, or nothing", async () => {
    const directory = mkdtempSync(join(tmpdir(), "etcdctl-"));
    const path = join(directory, "snapshot.db");
    const { exit, error } = await ctl(["snapshot", "save", path]);
    if (exit === 0) expect(statSync(path).size % 512).toBe(32);
    else expect([exit, error !== "", existsSync(path)]).toEqual([5, true, false]);
    rmSync(directory, { recursive: true });
  });

  it("starts from its launcher", () => {
    const { stdout, status } = spawnSync(process.execPath, [join(root, "bin", "etcdctl"), "version"], {
      timeout: 60_000,
    });
    expect([status, stdout.toString()]).toEqual([
      0,
      expect.stringMatching(/^etcdctl version: 3\.7\.5\nAPI version: 3\.7\netcd-ts version: .+\n$/),
    ]);
  });
});
