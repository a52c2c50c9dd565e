/** The SDK against real processes that are frozen or restored. The simulator covers many more schedules. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { connect, HistoryChangedError } from "@etcd-ts/client";
import { describe, expect, it } from "vitest";
import { subject } from "../../../harness/contract/client-servers.js";
import { restore, saveSnapshot, subjectCommand } from "../../../harness/contract/subject-process.js";
import { Trio } from "../../../harness/measurement/trio.js";
import { Member } from "../../../harness/member.js";
import { repository } from "../../../harness/repository.js";

const command = subjectCommand("etcd");

describe.concurrent(`the SDK through outages of ${subject.name}`, () => {
  it("does not mix the histories before and after a restore", async ({ onTestFinished }) => {
    const member = await Member.start({ name: "restored", command, flags: ["--election-timeout=500"] });
    onTestFinished(() => member.close());
    await using etcd = connect(member.endpoint, { timeoutMs: 60_000 });
    const config = etcd.keyspace("config/");
    await config.put("kept", "1");
    const snapshot = await saveSnapshot(member);
    const lock = await etcd.lock("lock", { ttl: 600 });
    const { revision } = await config.put("lost", "1");
    const [states, changes] = [config.follow(), config.watch({ fromRevision: revision })];
    expect([...(await states.next()).value.keys()]).toEqual(["kept", "lost"]);
    await changes.next();

    await restore(member, snapshot);
    for (let i = 0; i < 5; i++) await config.put("new", String(i));
    for await (const state of states) {
      expect(state.has("lost")).toBe(false);
      if (state.get("new") === "4") break;
    }
    await expect(changes.next()).rejects.toBeInstanceOf(HistoryChangedError);
    if (!lock.signal.aborted) await once(lock.signal, "abort");
    expect(await etcd.commit({ if: [lock.fence] })).toBe(false);
  });

  it("takes a view back to the lower revision of a restore", async ({ onTestFinished }) => {
    const member = await Member.start({ name: "viewed", command, flags: ["--election-timeout=500"] });
    onTestFinished(() => member.close());
    await using etcd = connect(member.endpoint, { timeoutMs: 60_000 });
    const config = etcd.keyspace("config/");
    await config.put("kept", "1");
    const snapshot = await saveSnapshot(member);
    const old = await config.put("rewritten", "before");
    await config.put("lost", "1");
    const view = await config.view();

    await restore(member, snapshot);
    expect((await config.put("rewritten", "after")).revision).toBe(old.revision);
    await view.waitFor(old.revision);
    expect([view.revision, Object.fromEntries(view)]).toEqual([old.revision, { kept: "1", rewritten: "after" }]);
  });

  it("does not confirm a view while its member has no leader", async ({ expect, onTestFinished }) => {
    const trio = await Trio.start({ name: "leaderless", command });
    onTestFinished(() => trio.close());
    await using etcd = connect(trio.leader.endpoint, { timeoutMs: 60_000 });
    const config = etcd.keyspace("config/");
    await config.put("a", "1");
    const view = await config.view();
    const { followers } = trio;
    await Promise.all(followers.map((member) => member.stop({ force: true })));
    const lostAt = new Date();
    await setTimeout(11_000);
    expect([view.get("a"), view.confirmedAt <= lostAt]).toEqual(["1", true]);
    await Promise.all(followers.map((member) => member.boot()));
    await expect.poll(() => view.confirmedAt > lostAt).toBe(true);
  });

  it("renews, reads, writes and watches past a frozen follower", async ({ onTestFinished }) => {
    const trio = await Trio.start({ name: "frozen", command });
    onTestFinished(() => trio.close());
    const frozen = trio.followers[0]!;
    // Without PINGs nothing but the SDK's own failover can get past the frozen member.
    await using etcd = connect(frozen.endpoint, { keepaliveTimeMs: 0, timeoutMs: 60_000 });
    const keys = etcd.keyspace("keys/");
    const { id } = await etcd.client.lease.grant(9);
    const renewals = etcd.client.lease.keepAlive(id);
    await renewals.next();
    const states = keys.follow();
    await states.next();
    etcd.client.setEndpoints(trio.members.map(({ endpoint }) => endpoint));
    for (const endpoint of etcd.client.endpoints) await etcd.client.maintenance.status({ endpoint });

    process.kill(frozen.pid, "SIGSTOP");
    try {
      await Promise.all(Array.from({ length: 6 }, () => keys.get("a")));
      for (let i = 0; i < 6; i++) await keys.put("a", String(i));
      for await (const state of states) if (state.get("a") === "5") break;
      await renewals.next();
      expect(renewals.isAlive()).toBe(true);
    } finally {
      await Promise.all(trio.members.map((member) => member.stop({ force: true })));
    }
  });

  it("knows in the first step after a pause that its lock is lost", async ({ onTestFinished }) => {
    const server = await subject.start();
    onTestFinished(() => server.close());
    const program = `
      import { connect } from "@etcd-ts/client";
      const lock = await connect(process.argv[1]).lock("paused", { ttl: 2 });
      console.log("locked");
      process.kill(process.pid, "SIGSTOP");
      console.log(lock.signal.aborted, lock.isHeld(), lock.signal.aborted);
    `;
    const child = spawn(process.execPath, ["--input-type=module", "--eval", program, server.endpoint], {
      cwd: repository,
      stdio: ["ignore", "pipe", "inherit"],
    });
    onTestFinished(() => void child.kill("SIGKILL"));
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    await lines.next();
    await using etcd = connect(server.endpoint);
    await using _next = await etcd.lock("paused");
    child.kill("SIGCONT");
    expect((await lines.next()).value).toBe("false false true");
  });
});
