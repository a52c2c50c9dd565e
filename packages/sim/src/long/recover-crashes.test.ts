/** Crashes the source of a recovery at each call of its disk, and brings the lost members back at each. */

import { expect, test } from "vitest";
import { RecoveryScenario } from "../testing/recovery-scenario.js";

/**
 * Five voters lose three, and the survivors have a write that is not known to be committed. `strike` is called at the
 * `step`th call of the source's disk after the request. Returns undefined if the source serves before that.
 */
async function recoverUntil(step, overrides, strike) {
  const scenario = new RecoveryScenario({ members: 5, ...overrides });
  const [leader, b, c, d, e] = await scenario.founded();
  scenario.separate([leader], [b, c]);
  await scenario.write(leader, 2);
  scenario.promiseAll();
  const lost = [leader, b, c];
  scenario.stop(...lost);
  scenario.cluster.fabric.heal();
  const plan = await scenario.plan(d, lost);
  const [source, other] = plan.source.name === d.name ? [d, e] : [e, d];
  let calls = 0;
  const run = { scenario, source, other, lost };
  const aim = () => {
    const reached = () => (calls++ < step ? aim() : scenario.world.schedule(0, () => strike(run)));
    source.machine.aim = { step: "any", reached };
  };
  aim();
  const response = await scenario.apply(source, lost);
  await scenario.until("the step or the end", 30_000, () => calls > step || (isRecovered(source) && source.serving));
  await scenario.run(1);
  return calls > step ? { ...run, isAccepted: response?.kind === "accepted" } : undefined;
}

const isRecovered = ({ member }) => member?.membership.lastRecovery !== undefined;

test.each([
  { losesPower: true, overrides: {} },
  { losesPower: false, overrides: { segmentSizeBytes: 64 * 1024 } },
  { losesPower: true, overrides: { join: "urls" } },
])("a crash leaves the state before or after: %j", async ({ losesPower, overrides }) => {
  const outcomes = new Set();
  for (let step = 0; ; step++) {
    const run = await recoverUntil(step, overrides, ({ scenario, source }) =>
      scenario.cluster.crash(source, { losesPower, downMs: 50 }),
    );
    if (run === undefined) break;
    const { scenario, source, other, lost, isAccepted } = run;
    await scenario.until(`the source runs after step ${step}`, 30_000, () => source.member !== undefined);
    outcomes.add(isRecovered(source));
    if (isRecovered(source)) await scenario.promote(source);
    else {
      expect({ step, isAccepted, voters: source.member.membership.voters().length }).toEqual({
        step,
        isAccepted: false,
        voters: 5,
      });
      expect(source.member.mvcc.currentRevision()).toBeLessThan(100);
      await scenario.recover(other, lost);
    }
    await scenario.checkRecovered([source, other]);
    expect(source.member.membership.voters()).toHaveLength(2);
    expect(source.machine.disk.files.has(`/${source.name}/member/recovery`)).toBe(false);
  }
  expect(outcomes).toEqual(new Set([false, true]));
});

test.each([
  { join: undefined, hasData: true },
  { join: undefined, hasData: false },
  { join: "urls", hasData: true },
  { join: "urls", hasData: false },
])("lost members that return do not undo a recovery: %j", async ({ join, hasData }) => {
  let recoveries = 0;
  for (let step = 0; ; step++) {
    const run = await recoverUntil(step, { join }, ({ scenario, lost }) => {
      for (const node of hasData ? [] : lost) {
        scenario.wipe(node);
        // Without --join, an empty member refuses to start while a survivor lists it. The operator leaves it off.
        node.putBack = () => Object.assign(node, { removed: true });
      }
      scenario.start(...lost);
    });
    if (run === undefined) break;
    const { scenario, source, other, lost } = run;
    await scenario.until(`the source serves after step ${step}`, 30_000, () => isRecovered(source) && source.serving);
    await scenario.promote(source);
    // Without --join they exit. With it they rejoin, unless they have found each other first, and are a second cluster.
    const hasRejoined = (node) => node.serving && source.member?.membership.member(node.memberId)?.isLearner === false;
    const isReported = () => source.member?.autoMembership?.().rivals.some(({ kind }) => kind === "split");
    const isSettled = () => lost.every(join ? hasRejoined : ({ removed }) => removed) || (hasData && isReported());
    await scenario.until(`the lost members are settled after step ${step}`, 60_000, isSettled);
    await scenario.checkRecovered([source, other, ...lost.filter(hasRejoined)]);
    recoveries++;
  }
  expect(recoveries).toBeGreaterThan(50);
});
