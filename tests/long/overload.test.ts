/** A surge of sign-ins on a real process. The rule itself is tested in simulated time: packages/server/src/scheduler. */

import { afterEach, expect, test } from "vitest";
import { SecuredNodes } from "../../harness/cluster/secured-nodes.js";
import { freePort } from "../../harness/ports.js";

const nodes = new SecuredNodes();
afterEach(() => nodes.close());

test("a member refuses the sign-ins that it cannot serve in time, serves others, and says so", async () => {
  const metrics = `http://127.0.0.1:${await freePort()}`;
  const [member] = await nodes.found(1, () => ({ "bcrypt-cost": "10", "listen-metrics-urls": metrics }));
  const [busy, light] = [nodes.client([member]), nodes.client([member])];
  const signIn = (options) => busy.auth.authenticate("reader", "secret", options);

  // The load is derived from this machine's speed: the callers need ten times their deadline.
  const beganMs = performance.now();
  await Promise.all(Array.from({ length: 40 }, () => signIn()));
  const timeoutMs = Math.ceil(performance.now() - beganMs);
  let isOver = false;
  let served = 0;
  const callers = Array.from({ length: 400 }, async () => {
    while (!isOver)
      await signIn({ timeoutMs }).then(
        () => served++,
        () => {},
      );
  });

  const refusals = async () => {
    const text = await (await fetch(`${metrics}/metrics`)).text();
    return Number(/^etcd_ts_overload_refusals_total\{kind="sign-ins"\} (\d+)/m.exec(text)?.[1]);
  };
  try {
    await expect.poll(refusals, { timeout: 60_000 }).toBeGreaterThan(400);
    const servedBefore = served;
    await expect.poll(() => served - servedBefore, { timeout: 60_000 }).toBeGreaterThan(40);
    await light.auth.authenticate("root", "secret", { timeoutMs });
    await light.kv.put("key", "value", { timeoutMs });
    const { out } = await nodes.run([member], ["doctor"]);
    expect(out).toMatch(/m1 is overloaded.*sign-ins/);
    expect(out).toMatch(/etcdctl .*top/);
  } finally {
    isOver = true;
    await Promise.all(callers);
  }
  await expect(signIn({ timeoutMs })).resolves.toMatchObject({ token: expect.any(String) });
});
