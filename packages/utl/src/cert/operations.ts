/** What the subcommands of `etcdutl cert` do to an inventory. */

import { badArguments, quote } from "@etcd-ts/cli";
import { parseMember } from "./arguments.js";
import { type Change, refusal } from "./change.js";
import { urlOf } from "./folders.js";
import { type Holder, type Inventory, isReplaced, membersOf, sides } from "./inventory.js";

export const caSteps = ["trust", "issue", "retire"] as const;
export type CaStep = (typeof caSteps)[number];

export function add(change: Change, holders: readonly Holder[]): void {
  for (const holder of holders) {
    // Some file systems ignore the case of a folder's name.
    const taken = change.inventory.holders.find(({ name }) => name.toLowerCase() === holder.name.toLowerCase());
    if (taken !== undefined) {
      throw refusal(`there is already a ${taken.kind} ${taken.name}: choose another name, or use "etcdutl cert renew"`);
    }
    change.issue(holder);
  }
  checkPorts(change.inventory);
}

/** `targets` are names, or members with new addresses. Without any, everything is renewed. */
export function renew(change: Change, targets: readonly string[], validityMs?: number): void {
  const holders = targets.map((target): Holder => {
    if (!target.includes("=")) return holderNamed(change.inventory, target);
    const moved = parseMember(target);
    const holder = holderNamed(change.inventory, moved.name);
    if (holder.kind === "user") throw badArguments(`${holder.name} is a user, and has no address`);
    return { ...holder, ...moved };
  });
  for (const holder of targets.length === 0 ? change.inventory.holders : holders) {
    change.issue({ ...holder, validityMs: validityMs ?? holder.validityMs });
  }
  checkPorts(change.inventory);
}

/** Returns how many certificates were revoked. Unless it keeps the current ones, the holder leaves the inventory. */
export function revoke(
  change: Change,
  holder: Pick<Holder, "name">,
  { keepsCurrent, nowMs }: { readonly keepsCurrent: boolean; readonly nowMs: number },
): number {
  const before = change.inventory;
  const doomed = before.issued.filter(
    (record) =>
      record.holder === holder.name && record.revokedMs === undefined && (!keepsCurrent || isReplaced(before, record)),
  );
  if (doomed.length === 0) return 0;
  change.update({
    issued: before.issued.map((record) => (doomed.includes(record) ? { ...record, revokedMs: nowMs } : record)),
    holders: before.holders.filter(({ name }) => keepsCurrent || name !== holder.name),
  });
  change.signRevocationLists();
  return doomed.length;
}

export function nextCaStep({ trusted, signing }: Inventory): CaStep {
  if (trusted.length === 1) return "trust";
  return signing === trusted[0].number ? "issue" : "retire";
}

/** The last step, if the inventory has it but a folder does not, as after an interruption. */
export function unfinishedCaStep(change: Change): { readonly step: CaStep; readonly reason: string } | undefined {
  const step = lastCaStep(change.inventory);
  if (step === undefined) return undefined;
  const path = step === "issue" ? change.outdatedCertificate() : change.outdatedCaFile();
  if (path === undefined) return undefined;
  return { step, reason: `${path} ${step === "issue" ? "is not from the new CA" : "is not up to date"}` };
}

function lastCaStep(inventory: Inventory): CaStep | undefined {
  const step = caSteps.at(caSteps.indexOf(nextCaStep(inventory)) - 1);
  return step === "retire" && inventory.trusted[0].number === 1 ? undefined : step;
}

/** The last step may be repeated, which completes it after an interruption. */
export function changeCa(change: Change, step: CaStep, validityMs: number): void {
  const { trusted } = change.inventory;
  const next = nextCaStep(change.inventory);
  const isRepeated = step === lastCaStep(change.inventory);
  const unfinished = isRepeated ? undefined : unfinishedCaStep(change);
  if (unfinished !== undefined)
    throw refusal(`${unfinished.reason}: repeat the step "${unfinished.step}", and copy the folders`);
  if (step !== next && !isRepeated) throw refusal(`the next step is "${next}", and not "${step}"`);
  const newest = trusted.at(-1) ?? trusted[0];
  if (step === "trust") {
    if (!isRepeated) change.update({ trusted: [newest, change.newGeneration(newest.number + 1, validityMs)] });
  } else if (step === "issue") {
    change.update({ signing: newest.number });
    renew(change, []);
    change.signRevocationLists();
  } else {
    change.update({ trusted: [newest] });
  }
}

/** A member or user that has left the inventory through a revocation, and whose name nobody has taken since. */
export function revokedHolder({ holders, issued }: Inventory, name: string): Pick<Holder, "kind" | "name"> | undefined {
  // Some file systems ignore the case of a folder's name.
  if (holders.some((each) => each.name.toLowerCase() === name.toLowerCase())) return undefined;
  const record = issued.findLast(({ holder }) => holder === name);
  return record && { kind: record.purpose === "client" ? "user" : "member", name };
}

export function holderNamed({ holders }: Inventory, name: string): Holder {
  const holder = holders.find((each) => each.name === name);
  if (holder === undefined)
    throw refusal(`there is no member or user ${quote(name)}; "etcdutl cert list" shows the names`);
  return holder;
}

function checkPorts(inventory: Inventory): void {
  const owners = new Map<string, string>();
  for (const member of membersOf(inventory)) {
    for (const url of sides.map((side) => urlOf(member, side))) {
      const other = owners.get(url);
      if (other !== undefined) {
        throw badArguments(
          `${other} and ${member.name} would both use ${url}: give each its own address, or a client port as in m2=127.0.0.1:22379`,
        );
      }
      owners.set(url, member.name);
    }
  }
}
