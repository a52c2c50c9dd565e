import { expect, test } from "vitest";
import { ownIdentity } from "./own-identity.js";
import { Rivals } from "./rivals.js";
import { joinParts, openedMember, running, urlOf } from "./testing/join-parts.js";

const at = (id, status) => ({ ...status, url: urlOf(id) });
const remover = at(2, running(2, [2, 3], { isSubjectRemoved: true }));
const forced = { ...remover, forceId: "f" };

/** Each round is 100 ms, or one election timeout, after the last. Its first contact has just responded. */
async function after(rounds) {
  const parts = joinParts();
  const opened = openedMember(parts, { removed: [9] });
  const rivals = new Rivals(parts, opened.member);
  expect(rivals.current).toEqual([]);
  for (const contacts of rounds) {
    await parts.env.clock.advance(100);
    rivals.update(ownIdentity(parts, opened, []), contacts, { respondedUrl: contacts[0].url, hasLeader: true });
  }
  return { signs: rivals.current.map(({ kind, isHeld }) => (isHeld ? `held ${kind}` : kind)), ...parts.history.ids };
}

const times = (count, ...contacts) => Array(count).fill(contacts);

test.each([
  ["has responded for four election timeouts", [], times(5, forced)],
  ["has responded for longer", ["f"], times(6, forced, at(3, forced))],
  ["has stopped responding", [], [[forced], ...times(6, at(3, running(3)), forced)]],
  ["was away in between", [], [...times(4, forced), [at(2, { kind: "silent" })], ...times(4, forced)]],
  ["is still starting", [], times(6, at(2, { kind: "starting", claim: forced }))],
])("beside a forced member that %s, a working quorum overrules %j", async (_, ids, rounds) => {
  expect((await after(rounds)).overruledIds).toEqual(ids);
});

const stranger = running(2, [2], { clusterId: "b", clusterName: "other" });

test.each([
  ["an ordinary peer", [], times(6, at(2, running(2)))],
  ["a peer that does not list it yet", [], [[at(2, running(2, [2, 3]))]]],
  ["its own removal a moment ago", [], [[remover]]],
  ["its own removal long ago", ["split"], times(6, remover)],
  ["two forced members", ["split", "split"], [[forced, at(3, { ...forced, id: "3" })]]],
  ["a removed member that keeps a leader", ["split"], times(6, at(9, running(9, [1, 9])))],
  ["a stranger at a member's URL", ["other-cluster"], [[at(2, stranger)]]],
  ["a stranger elsewhere", [], [[at(8, stranger)]]],
])("for %s, a member reports %j", async (_, signs, rounds) => {
  expect((await after(rounds)).signs).toEqual(signs);
});
