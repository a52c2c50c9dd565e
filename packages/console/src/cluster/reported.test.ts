import { expect, test } from "vitest";
import { reportedRevision, unknownBackups } from "./reported.js";

test("commands get the revision that the members report, or none", () => {
  const state = (revision) => ({
    servedBy: "1",
    members: [
      { id: "1", probe: { kind: "responded", view: { id: "1", leader: "1", term: 2, connected: [], revision } } },
    ],
  });
  expect([reportedRevision(state(77)), reportedRevision(state(undefined))]).toEqual([77, 0]);
});

test("backups are unknown on a member that is down, unless it is known to take none", () => {
  const members = [
    { id: "never seen", probe: { kind: "failed" } },
    { id: "took backups", probe: { kind: "failed" }, lastView: { backup: {} } },
    { id: "took none", probe: { kind: "failed" }, lastView: {} },
    { id: "Go", probe: { kind: "responded" } },
  ];
  expect(unknownBackups({ members }).map(({ id }) => id)).toEqual(["never seen", "took backups"]);
});
