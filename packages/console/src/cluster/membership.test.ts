import { expect, test } from "vitest";
import { isMemberUrl, quorumAfter, startCommand, usualClientUrl } from "./membership.js";

/** `v` is a voter that runs, `x` one that is down, and `l` a learner. */
const cluster = (letters: string) => ({
  members: [...letters].map((letter, id) => ({
    id: String(id),
    isLearner: letter === "l",
    probe: { kind: letter === "x" ? "failed" : "responded" },
  })),
});

test.each([
  ["v", { kind: "addVoter" }, { voters: 2, failuresTolerated: 0, isLost: true }],
  ["vl", { kind: "addVoter" }, { voters: 2, failuresTolerated: 0, isLost: true }],
  ["vv", { kind: "addVoter" }, { voters: 3, failuresTolerated: 1, isLost: false }],
  ["vvx", { kind: "addVoter" }, { voters: 4, failuresTolerated: 1, isLost: true }],
  ["vvx", { kind: "remove", id: "0" }, { voters: 2, failuresTolerated: 0, isLost: true }],
  ["vvx", { kind: "remove", id: "2" }, { voters: 2, failuresTolerated: 0, isLost: false }],
])("the quorum of %s after %j", (letters, change, quorum) => {
  expect(quorumAfter(cluster(letters), change)).toEqual(quorum);
});

test("the start command has the client URLs, the certificates, and members that have not started", () => {
  const peerUrl = "https://c.example:2380";
  const clientUrl = usualClientUrl(peerUrl, { usesTls: true });
  const members = [
    { id: "1", name: "a", peerUrls: ["https://a:2380"] },
    { id: "255", name: "", peerUrls: ["https://b:2380"] },
    { id: "3", name: "", peerUrls: [peerUrl] },
  ];
  const command = startCommand({ id: "3", name: "c", peerUrl, clientUrl }, members);
  expect(command).toContain("--advertise-client-urls https://c.example:2379");
  expect(command).toContain("--listen-client-urls https://0.0.0.0:2379");
  expect(command).toMatch(/--cert-file "\$\{CERT_FILE:\?\}"/);
  expect(command).toContain("a=https://a:2380,ff=https://b:2380,c=https://c.example:2380");
});

test("a member's URL has a port and no path", () => {
  const urls = ["http://[::1]:2380", "http://a", "http://a:1/", "http://a:99999", "ftp://a:1"];
  expect(urls.filter(isMemberUrl)).toEqual(["http://[::1]:2380"]);
});
