/** The programs in `examples/`, as they are, against our member and Go etcd. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { connect, type Etcd, json } from "@etcd-ts/client";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { subject } from "../../../harness/contract/client-servers.js";
import { subjectCommand } from "../../../harness/contract/subject-process.js";
import { Member } from "../../../harness/member.js";
import { freePort } from "../../../harness/ports.js";
import { repository } from "../../../harness/repository.js";

interface Program {
  readonly child: ChildProcess;
  /** The next line that it prints; undefined at its end. */
  line(): Promise<string | undefined>;
  /** Reads up to this line; rejects when the program ends first. */
  until(expected: string): Promise<void>;
}

describe(`the examples with ${subject.name}`, () => {
  const running: ChildProcess[] = [];
  let member: Member;
  let etcd: Etcd;

  beforeAll(async () => {
    member = await Member.start({ name: "examples", command: subjectCommand("etcd") });
    etcd = connect(member.endpoint, { timeoutMs: 60_000 });
  });
  afterAll(async () => {
    for (const child of running) child.kill("SIGKILL");
    etcd?.close();
    await member?.close();
  });

  function run(name: string, ...args: string[]): Program {
    const program = join(repository, "build/examples", `${name}.js`);
    return start(name, [program, member.endpoint, ...args]);
  }

  function start(name: string, args: readonly string[]): Program {
    const child = spawn(process.execPath, args, {
      stdio: ["ignore", "pipe", "inherit"],
    });
    running.push(child);
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    const line = async (): Promise<string | undefined> => (await lines.next()).value;
    const until = async (expected: string): Promise<void> => {
      for (let text = await line(); text !== expected; text = await line()) {
        if (text === undefined) throw new Error(`${name} ended before it printed "${expected}"`);
      }
    };
    return { child, line, until };
  }

  async function untilSize(prefix: string, size: number): Promise<void> {
    for await (const state of etcd.keyspace(prefix).follow()) if (state.size === size) return;
  }

  it("are short", () => {
    const names = readdirSync(join(repository, "examples"));
    expect(names.length).toBe(7);
    for (const name of names) {
      const lines = readFileSync(join(repository, "examples", name), "utf8")
        .trimEnd()
        .split("\n");
      expect([name, lines.length < 30]).toEqual([name, true]);
    }
  });

  /** Each runs its example twice, the second time on what the first left. What it returns goes on after an outage. */
  const scenarios: Record<string, () => Promise<() => Promise<void>>> = {
    async "config-reload shows each change"() {
      const first = run("config-reload");
      expect(await first.line()).toBe("log level: info");
      await etcd.keyspace("config/").put("log", '{"level":"debug"}');
      await first.until("log level: debug");
      first.child.kill();
      const second = run("config-reload");
      expect(await second.line()).toBe("log level: debug");
      return async () => {
        await etcd.keyspace("config/").put("log", '{"level":"warn"}');
        await second.until("log level: warn");
      };
    },

    async "discovery lists the hosts that run"() {
      const one = run("discovery", "one", "10.0.0.1:80");
      expect(await one.line()).toBe("api is at 10.0.0.1:80");
      const two = run("discovery", "two", "10.0.0.2:80");
      await Promise.all([one, two].map(({ until }) => until("api is at 10.0.0.1:80, 10.0.0.2:80")));
      return async () => {
        two.child.kill("SIGKILL");
        await one.until("api is at 10.0.0.1:80");
      };
    },

    async "election hands over when the leader dies"() {
      const one = run("election", "one");
      expect(await one.line()).toBe("one leads");
      const two = run("election", "two");
      await untilSize("scheduler/", 2);
      return async () => {
        const elected = [one.until("one leads").then(() => one), two.until("two leads").then(() => two)];
        const leader = await Promise.race(elected);
        leader.child.kill("SIGKILL");
        await Promise.all(elected);
      };
    },

    async "queue has each job done once"() {
      const workers = [run("queue", "one"), run("queue", "two")];
      const done: string[] = [];
      const reading = workers.map(async ({ line }) => {
        for (let text = await line(); text !== undefined; text = await line()) done.push(text.replace(/^\w+: /, ""));
      });
      const submit = async (ids: readonly number[]): Promise<void> => {
        for (const id of ids) await etcd.queue("jobs", json()).enqueue({ chore: `job ${id}` });
        await untilSize("jobs/", 0);
      };
      await submit([0, 1, 2]);
      return async () => {
        await submit([3, 4, 5]);
        for (const { child } of workers) child.kill();
        await Promise.all(reading);
        expect(done.sort()).toEqual(Array.from({ length: 6 }, (_, i) => `job ${i}`));
      };
    },

    async "fenced-lock writes under the lock"() {
      for (let i = 0; i < 2; i++) {
        const { line } = run("fenced-lock");
        expect([await line(), await line()]).toEqual(["wrote: all is well", undefined]);
      }
      expect((await etcd.keyspace("reports/").get("latest"))?.value).toBe("all is well");
      const lock = await etcd.lock("locks/report", { ttl: 600 });
      const waiter = run("fenced-lock");
      await untilSize("locks/report/", 2);
      return async () => {
        await lock.release();
        expect(await waiter.line()).toBe("wrote: all is well");
      };
    },

    async "cache responds from its copy"() {
      await etcd.keyspace("prices/").put("apple", "3");
      const serve = async () => {
        const port = String(await freePort());
        const program = run("cache", port);
        const price = async (name: string) => (await fetch(`http://127.0.0.1:${port}/${name}`)).text();
        expect([await program.line(), await price("apple")]).toEqual(["1 prices", "3\n"]);
        return { ...program, price };
      };
      (await serve()).child.kill();
      const { until, price } = await serve();
      return async () => {
        await etcd.keyspace("prices/").put("pear", "4");
        await until("2 prices");
        expect(await price("pear")).toBe("4\n");
      };
    },
  };
  const afterOutage: (() => Promise<void>)[] = [];

  it.concurrent.each(Object.entries(scenarios))("%s", async (_name, scenario) => {
    afterOutage.push(await scenario());
  });

  it("etcdctl lock holds, and another waits", async () => {
    const ctl = [join(repository, "bin/etcdctl"), `--endpoints=${member.endpoint}`, "lock", "--ttl=3", "ctl"];
    const holder = start("the holder", ctl);
    const exited = once(holder.child, "exit");
    expect(await holder.line()).toMatch(/^ctl\//);
    const waiter = start("the waiter", [...ctl, "echo", "locked"]);
    await untilSize("ctl/", 2);
    afterOutage.push(async () => {
      expect([(await exited)[0], await waiter.line()]).toEqual([1, "locked"]);
    });
  });

  it("all go on after an outage that is longer than their leases", async () => {
    await member.stop({ force: true });
    await setTimeout(3_100);
    await member.boot();
    await Promise.all(afterOutage.map((goOn) => goOn()));
  });

  describe("the queue", () => {
    /** Runs a worker after `setup`, which places a fault in it. */
    function faultyWorker(setup: string): Program {
      const code = `${setup}; await import(process.argv[1]);`;
      const program = join(repository, "build/examples/queue.js");
      const worker = start("queue", ["--input-type=module", "--eval", code, program, member.endpoint, "faulty"]);
      onTestFinished(() => void worker.child.kill("SIGKILL"));
      return worker;
    }
    const duringFirstJob = (signal: string): string => `const { log } = console;
      console.log = (line) => { console.log = log; log(line); process.kill(process.pid, "${signal}"); }`;

    it.each(["SIGKILL", "SIGSTOP"])("gives a job to another worker after %s", async (signal) => {
      await etcd.queue("jobs", json()).enqueue({ chore: "wash" });
      await faultyWorker(duringFirstJob(signal)).until("faulty: wash");
      await faultyWorker("").until("faulty: wash");
      await untilSize("jobs/", 0);
    });
  });
});
