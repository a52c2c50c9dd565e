/**
 * `--force-new-cluster` beside `--join`. The members that a forced start removes give up their data and rejoin, so a
 * flag that was left set would discard whatever they have committed without this member.
 */

import type { MemberConfig } from "../config/member-config.js";
import { hexId } from "../peers/identity.js";
import { founderUrls, higherOrdinalUrls } from "./addresses.js";
import type { MemberStatus } from "./messages.js";
import { tableOf } from "./newcomer.js";
import type { JoinParts } from "./parts.js";

const contactsMax = 32;

/** The configuration without `--force-new-cluster` if the cluster does not need it. Never rejects. */
export async function withoutNeedlessForce(parts: JoinParts): Promise<MemberConfig> {
  const { env, config } = parts;
  if (!config.forceNewCluster) return config;
  const ownUrls = config.initialAdvertisePeerUrls.map(({ text }) => text);
  const members = await respondingMembers(parts, ownUrls);
  if (!members.some((witness) => hasQuorum(witness, members, ownUrls))) return config;
  const message =
    "automatic membership: ignoring --force-new-cluster, because enough members for a quorum are running; " +
    "remove the flag, or stop them first to discard their data";
  env.logger.log("warn", message, { members: [...new Set(members.map(({ name }) => name))] });
  return { ...config, forceNewCluster: false };
}

/** Those at the URLs of `--join`, and those that they name. */
async function respondingMembers(
  { join, size, exchange }: JoinParts,
  ownUrls: readonly string[],
): Promise<readonly MemberStatus[]> {
  const asked = new Set(ownUrls);
  const ask = async (urls: readonly string[]): Promise<MemberStatus[]> => {
    const fresh = [...new Set(urls)].filter((url) => !asked.has(url)).slice(0, contactsMax);
    for (const url of fresh) asked.add(url);
    const contacts = await Promise.all(fresh.map((url) => exchange.request(url)));
    return contacts.filter((contact) => contact.kind === "member");
  };
  const first = await ask([...founderUrls(join.target, size.value), ...higherOrdinalUrls(join.target, size.value)]);
  return [...first, ...(await ask(first.flatMap(tableOf).flatMap(({ peerUrls }) => peerUrls)))];
}

/** Whether this process and the intact members that respond are a majority of the voters that `witness` knows. */
function hasQuorum(witness: MemberStatus, members: readonly MemberStatus[], ownUrls: readonly string[]): boolean {
  const intact = members.filter(({ clusterId, isQuarantined }) => clusterId === witness.clusterId && !isQuarantined);
  const voters = tableOf(witness).filter(({ isLearner }) => !isLearner);
  const others = voters.filter((voter) => intact.some(({ id }) => id === hexId(voter.id)));
  const isVoter = voters.some(({ peerUrls }) => peerUrls.some((url) => ownUrls.includes(url)));
  return others.length > 0 && others.length + Number(isVoter) > voters.length / 2;
}
