import { expect, test } from "vitest";
import { checkConfiguredMember } from "./configured-member.js";

const members = [1n, 2n].map((id) => ({ id, name: `m${id}`, peerUrls: [`http://m${id}:2380`] }));
const membership = { members: () => members, member: (id) => members.find((each) => each.id === id) };

test("the volume of another member is refused, and the first advice is to use the right one", () => {
  const config = { name: "m1", initialAdvertisePeerUrls: [{ text: "http://m1:2380" }] };
  const check = (memberId) => () => checkConfiguredMember(config, membership, { directory: "wal", memberId });
  expect(check(1n)).not.toThrow();
  expect(check(2n)).toThrow(/belongs to member 2 \(m2\).*To recover: start m1 on its own data directory.*replace/);
});

test.each([
  ["only the name is another member's", 1n, { initialAdvertisePeerUrls: [{ text: "http://new:2380" }] }],
  ["only the URL is another member's", 1n, { name: "new" }],
  ["name and URL are the member's own", 2n, {}],
  ["the member is forced", 1n, { forceNewCluster: true }],
  ["the database does not list the log's member yet", 3n, {}],
])("a volume is accepted if %s", (_, memberId, flags) => {
  const config = { name: "m2", initialAdvertisePeerUrls: [{ text: "http://m2:2380" }], ...flags };
  expect(() => checkConfiguredMember(config, membership, { directory: "wal", memberId })).not.toThrow();
});
