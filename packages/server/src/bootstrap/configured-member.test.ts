import { expect, test } from "vitest";
import { checkConfiguredMember } from "./configured-member.js";

test("the volume of another member is refused, and the first advice is to use the right one", () => {
  const members = [1n, 2n].map((id) => ({ id, name: `m${id}`, peerUrls: [`http://m${id}:2380`] }));
  const membership = { members: () => members, member: (id) => members.find((each) => each.id === id) };
  const config = { name: "m1", initialAdvertisePeerUrls: [{ text: "http://m1:2380" }] };
  const check = (memberId) => () => checkConfiguredMember(config, membership, { directory: "wal", memberId });
  expect(check(1n)).not.toThrow();
  expect(check(2n)).toThrow(/belongs to member 2 \(m2\).*To recover: start m1 on its own data directory.*replace/);
});
