import { afterEach, expect, test, vi } from "vitest";
import { RecoveryService } from "../bootstrap/recovery-service.js";
import { defaults, memberEnv } from "../bootstrap/testing/memory-member.js";
import { ask } from "../http/testing/fake-exchange.js";
import { recoveryAccess } from "./recovery-access.js";

afterEach(() => vi.restoreAllMocks());

const apply = { action: "apply", source: "1", lost: ["m2"], timeMs: 0 };
const [survey, promote] = [{ action: "survey" }, { action: "promote" }];
const refusing = (refusal) => ({ authentication: { checkLocally: async () => ({ refusal }) } });

/** The password names the user. `differences` are those from an intact member without a leader. */
async function send(request, { user = "root", ...differences } = {}) {
  const handle = vi
    .spyOn(RecoveryService.prototype, "handle")
    .mockImplementation(async ({ action }) => ({ kind: action === "apply" ? "accepted" : "survey" }));
  const member = {
    ...{ memberId: 1n, leader: 0n, quarantine: { isActive: false }, membership: { member: () => ({}) } },
    auth: { refuseAdmin: ({ username }) => (username === "root" ? undefined : "permissionDenied") },
    authentication: { checkLocally: async (_, { name }) => ({ username: name }) },
    linearizableRead: (done) => done(undefined),
    ...differences,
  };
  const [records, reopen] = [[], vi.fn()];
  const auditLines = { write: (line) => records.push(JSON.parse(line)) };
  const { handler } = recoveryAccess(memberEnv(), defaults, member, { auditLines, reopen, report: vi.fn() });
  const headers = { "sec-etcd-recovery": "1", authorization: `Basic ${btoa(`${user}:secret`)}` };
  const peer = { commonName: "pod" };
  const { status, body } = await ask(handler, "/recovery", {
    method: "POST",
    headers,
    peer,
    body: JSON.stringify(request),
  });
  return { status, body, records, handled: handle.mock.calls.length, reopened: reopen.mock.calls.length };
}

test("an accepted plan is recorded with its sender, and makes the member open again", async () => {
  const sender = { user: "root", common_name: "pod", address: "127.0.0.1:5" };
  const record = { ts: "1970-01-01T00:00:00.000Z", event: "recovery", request: apply, ...sender, result: "accepted" };
  expect(await send(apply)).toMatchObject({ status: 200, reopened: 1, records: [record] });
});

test.each([
  [survey, {}],
  [promote, { leader: 2n }],
])("%j is served, and leaves the member open", async (request, differences) => {
  expect(await send(request, differences)).toMatchObject({ status: 200, handled: 1, reopened: 0 });
});

test.each([
  ["permission denied", 403, "reader", apply, { user: "reader" }],
  ["authentication failed", 403, "root", apply, refusing("authFailed")],
  ["too many requests", 503, "root", apply, refusing("requestTooManyRequests")],
  ["is quarantined", 503, undefined, apply, { quarantine: { isActive: true } }],
  ["does not have the cluster's data", 503, undefined, survey, { membership: { member: () => undefined } }],
  ["has no leader", 503, undefined, promote, {}],
  ["has no leader", 503, undefined, promote, { leader: 2n, linearizableRead: (done) => done("timeout") }],
])("the refusal %j has the status %i, and is recorded", async (text, status, user, request, differences) => {
  const reason = expect.stringContaining(text);
  const { records, ...outcome } = await send(request, differences);
  expect(outcome).toEqual({ status, body: reason, handled: 0, reopened: 0 });
  expect(records.map((each) => [each.user, each.result, each.reason])).toEqual([[user, "failed", reason]]);
});
