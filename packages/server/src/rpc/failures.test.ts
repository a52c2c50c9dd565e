/** A fault in the member ends the call that meets it, with a status that says what happened. */

import { auth, backup, kv, maintenance, messageBytes } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { FakeClock, settle } from "../peers/testing/fake-clock.js";
import { ImageAbortedError } from "../storage/snapshot/pin.js";
import { authServices } from "./auth.js";
import { backupServices } from "./backup.js";
import { kvServices } from "./kv.js";
import { maintenanceServices } from "./maintenance.js";
import { internalError, statusOf } from "./status.js";
import { contextOf, FakeCall } from "./testing/fake-call.js";

const clock = new FakeClock();
const diskError = () => Promise.reject(new Error("EIO"));

async function failureOf(services, method, request = {}) {
  const call = new FakeCall();
  services.get(method.path).handle(contextOf(call), messageBytes(method.request, request));
  await settle();
  expect(call.responses).toEqual([]);
  return call.status;
}

test("a backup gets no journal that is ahead of the database", async () => {
  const member = { journal: { end: {}, pageAfter: () => ({}) }, headerFields: () => ({}), commitBackend: diskError };
  expect(await failureOf(backupServices(member), backup.journal)).toEqual(statusOf("stopped"));
});

test("a physical compaction that cannot be committed is not acknowledged", async () => {
  const outcome = { physical: true, completion: { onDone: (done) => done() } };
  const member = { requests: { write: (_context, _write, done) => done(outcome) }, backend: { flush: diskError } };
  expect(await failureOf(kvServices(member, {}), kv.compact, { revision: 2 })).toEqual(statusOf("stopped"));
});

test("an exception in the check of a large transaction is not blamed on the client", async () => {
  const requests = { checkInSlices: (_context, _check, _bytes, done) => done({ error: new TypeError("a bug") }) };
  const services = kvServices({ requests }, { maxTxnOps: 128, maxRequestBytes: 2 << 20 });
  const compare = Array(100).fill({ key: new Uint8Array(10_000) });
  expect(await failureOf(services, kv.txn, { compare })).toEqual(internalError);
});

test("a failed defragmentation gives its reason", async () => {
  const services = maintenanceServices({ clock, defragment: diskError });
  expect(await failureOf(services, maintenance.defragment)).toEqual({ code: 13, message: "Error: EIO" });
});

test("a hash that was interrupted may be requested again", async () => {
  const error = new ImageAbortedError("the database was replaced");
  const services = maintenanceServices({ clock, images: { hash: () => Promise.reject(error) } });
  expect(await failureOf(services, maintenance.hash)).toEqual({ code: 14, message: error.message });
});

test("a password check that throws gives no token and no details", async () => {
  const services = authServices({ clock, authentication: { login: diskError, refusesLoginEarly: () => false } });
  expect(await failureOf(services, auth.authenticate, { name: "ada", password: "secret" })).toEqual(internalError);
});
