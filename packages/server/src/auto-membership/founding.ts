/**
 * When a waiting process may found a cluster. It first records what it agrees to, and founds only when a later round
 * shows that every founder has recorded the same. docs/internals/automatic-membership.md has the safety argument.
 */

import { shownUrl } from "@etcd-ts/cli";
import type { Contact, Founding, WaitingStatus } from "./messages.js";

export type FoundingStep =
  | { readonly kind: "agree" | "found"; readonly founding: Founding }
  | { readonly kind: "wait"; readonly reason: string };

/** `founders` has one contact for each founder's URL, this process included, requested after `self` last changed. */
export function nextFoundingStep(self: WaitingStatus, founders: readonly Contact[]): FoundingStep {
  const wait = (reason: string): FoundingStep => ({ kind: "wait", reason });
  const empty: (WaitingStatus & Contact)[] = [];
  for (const founder of founders) {
    if (founder.kind === "silent") return wait(`founder ${shownUrl(founder.url)} does not respond: ${founder.error}`);
    if (founder.kind === "unmanaged") return wait(`founder ${shownUrl(founder.url)} runs without --join`);
    if (founder.kind !== "waiting") return wait(`founder ${shownUrl(founder.url)} belongs to a cluster`);
    const obstacle = obstacleOf(founder, self, empty);
    if (obstacle !== undefined) return wait(`founder ${shownUrl(founder.url)} ${obstacle}`);
    empty.push(founder);
  }
  if (!empty.some(({ id }) => id === self.id)) return wait("the founders have not founded the cluster yet");
  const founding = {
    initialCluster: empty.flatMap(({ name, peerUrls }) => peerUrls.map((url) => `${name}=${url}`)).join(","),
    ids: empty.map(({ id }) => id),
  };
  if (!isSame(self.agreed, founding)) return { kind: "agree", founding };
  const late = empty.find(({ agreed }) => !isSame(agreed, founding));
  return late === undefined ? { kind: "found", founding } : wait(`founder ${shownUrl(late.url)} has not agreed yet`);
}

/**
 * The URLs at which a cluster's files may still exist: where a process has had some, and has not been seen empty
 * since. `known`: the result of the last round, and the callers that have announced themselves.
 */
export function survivorUrls(known: readonly string[], contacts: readonly Contact[]): readonly string[] {
  const holders = contacts.filter(
    (contact) => contact.kind === "member" || (contact.kind === "waiting" && !contact.isEmpty),
  );
  const isEmpty = (url: string): boolean =>
    contacts.some((contact) => contact.url === url && contact.kind === "waiting" && contact.isEmpty);
  return [...new Set([...known, ...holders.map(({ url }) => url)])].filter((url) => !isEmpty(url));
}

/** A founding that another founder has completed with this process's agreement. */
export function completedFounding(self: WaitingStatus, contacts: readonly Contact[]): Founding | undefined {
  return contacts
    .map((contact) => ("founding" in contact ? contact.founding : undefined))
    .find((founding) => founding?.ids.includes(self.id));
}

function shownSettings({ settings }: WaitingStatus): string {
  return settings
    .split(/(?=\b(?:https?|unixs?):\/\/)/)
    .map(shownUrl)
    .join("");
}

function obstacleOf(
  founder: WaitingStatus & Contact,
  self: WaitingStatus,
  earlier: readonly WaitingStatus[],
): string | undefined {
  if (!founder.isEmpty) return "holds the files of a former member";
  if (founder.settings !== self.settings)
    return `has other settings (${shownSettings(founder)}, here ${shownSettings(self)})`;
  if (!founder.peerUrls.includes(founder.url)) return "does not have that URL in --initial-advertise-peer-urls";
  if (earlier.some(({ name }) => name === founder.name)) return `has the name of another founder (${founder.name})`;
  const sharesUrl = earlier.some(({ peerUrls }) => peerUrls.some((url) => founder.peerUrls.includes(url)));
  return sharesUrl ? "advertises a URL of another founder" : undefined;
}

function isSame(a: Founding | undefined, b: Founding): boolean {
  return a?.initialCluster === b.initialCluster && a.ids.join() === b.ids.join();
}
