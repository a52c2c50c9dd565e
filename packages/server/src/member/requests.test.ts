import { InternalField, type Reason } from "@etcd-ts/api";
import type { AuthPort, Lessor, Quota, SlicedRead } from "@etcd-ts/store";
import { beforeEach, describe, expect, test } from "vitest";
import type { ProposalDone } from "../consensus/proposals.js";
import type { ReadDone } from "../consensus/read-index.js";
import type { Clock } from "../env.js";
import type { Refusal } from "../refusal.js";
import { Scheduler, type WorkQueue } from "../scheduler/scheduler.js";
import type { WriteQueue } from "../scheduler/write-queue.js";
import type { Caller, RequestContext } from "./request-context.js";
import type { RequestPorts } from "./request-ports.js";
import { Requests } from "./requests.js";
import { noAuth } from "./testing/no-auth.js";
import { unseen } from "./testing/unseen.js";

/** Keeps what it is told. */
class FakeRequestContext implements RequestContext {
  caller: Caller = { username: "alice", authRevision: 3 };
  readonly arrivedMs = 0;
  ended = false;
  readonly told: string[] = [];
  cancel: () => void = () => {};

  hasRoom = true;
  readonly waiting: { readonly keptBytes: number; readonly goOn: () => void }[] = [];
  waitForRoom(keptBytes: number, goOn: () => void): void {
    this.waiting.push({ keptBytes, goOn });
  }

  refuse(refusal: Refusal): void {
    this.told.push(typeof refusal === "string" ? refusal : refusal.message);
  }

  failed(error: unknown): void {
    this.told.push(String(error));
  }

  onCancel(callback: () => void): void {
    this.cancel = callback;
  }
}

let requester: FakeRequestContext;
let hasRoom: boolean;
let proposed: {
  readonly field: InternalField;
  readonly request: Uint8Array;
  readonly sender: Caller;
  readonly done: ProposalDone;
}[];
let confirming: ReadDone[];
let auth: { -readonly [Key in keyof AuthPort]: AuthPort[Key] };
let requests: Requests;
let writes: WriteQueue;
let reads: WorkQueue;
let nowMs: number;
let blockReads: number;
let isCold: boolean;
let deferred: (() => void)[];

beforeEach(() => {
  requester = new FakeRequestContext();
  hasRoom = true;
  proposed = [];
  confirming = [];
  auth = { ...noAuth };
  nowMs = 0;
  blockReads = 0;
  isCold = false;
  deferred = [];
  const clock = { now: () => nowMs, defer: (callback: () => void) => void deferred.push(callback) } as Clock;
  const scheduler = new Scheduler(clock);
  reads = scheduler.queues.reads;
  const ports: RequestPorts = {
    auth,
    quota: { allows: () => hasRoom } as unknown as Quota,
    backend: () => ({ blockReads: () => blockReads, isCold: () => isCold }) as never,
    clock,
    scheduler,
    ...unseen(clock),
    lessor: {} as Lessor,
    propose: (field, request, sender, done) => void proposed.push({ field, request, sender, done }),
    linearizableRead: (done) => void confirming.push(done),
    raiseNoSpace: (done) => done(),
  };
  writes = ports.writes;
  requests = new Requests(ports);
});

describe("write", () => {
  const put = { field: InternalField.put, result: "put", bytes: new Uint8Array(1), costBytes: 9 } as const;
  const done = (): void => void requester.told.push("done");

  test("proposes under the caller's name and hands its own result on", () => {
    requests.write(requester, { ...put, refusal: undefined }, done);
    expect(proposed).toMatchObject([{ field: InternalField.put, sender: requester.caller }]);
    proposed[0]?.done({ kind: "put", revision: 2, prevKv: undefined });
    expect(requester.told).toEqual(["done"]);
  });

  test("the quota is asked before what is wrong with the request is told", () => {
    requests.write(requester, { ...put, refusal: "emptyKey" }, done);
    hasRoom = false;
    requests.write(requester, { ...put, refusal: "emptyKey" }, done);
    expect([proposed.length, requester.told]).toEqual([0, ["emptyKey", "noSpace"]]);
  });

  test.each([
    [{ kind: "failed", refusal: "timeout" }, "timeout"],
    [{ kind: "refused", reason: "leaseNotFound", revision: 2, completion: undefined }, "leaseNotFound"],
    [
      { kind: "txn", revision: 2, succeeded: true, responses: [] },
      "Error: assertion failed: the outcome is that of a txn",
    ],
  ] as const)("an outcome %j", (outcome, told) => {
    requests.write(requester, { ...put, refusal: undefined }, done);
    proposed[0]?.done(outcome);
    expect(requester.told).toEqual([told]);
  });

  test("one that returns keys waits for room, with bytes of its own", () => {
    const bytes = Uint8Array.of(1, 2);
    requester.hasRoom = false;
    requests.write(requester, { ...put, bytes, refusal: undefined }, done);
    requests.write(requester, { ...put, bytes, refusal: undefined, returnsKeys: true }, done);
    bytes.fill(0);
    expect([proposed.length, requester.waiting[0]?.keptBytes]).toEqual([1, 2]);
    requester.hasRoom = true;
    requester.waiting[0]?.goOn();
    expect(proposed[1]?.request).toEqual(Uint8Array.of(1, 2));
  });

  test("a bug in making the answer stays with the call", () => {
    requests.write(requester, { ...put, refusal: undefined }, () => {
      throw new Error("a bug");
    });
    proposed[0]?.done({ kind: "put", revision: 2, prevKv: undefined });
    expect(requester.told).toEqual(["Error: a bug"]);
  });
});

const anyGet = { isSerializable: true, keptBytes: 1, refusal: () => undefined, describe: () => "" };

test.each([
  ["from memory run at once", 0, 10],
  ["that decode many blocks share the budget of an iteration", 32, 4],
])("gets %s", (_name, blocks, atOnce) => {
  const get = {
    ...anyGet,
    read: () => {
      nowMs += 10;
      blockReads += blocks;
      return { kind: "range" };
    },
    answer: () => void requester.told.push("answered"),
  };
  for (let count = 0; count < 10; count++) requests.read(requester, get);
  expect(requester.told).toHaveLength(atOnce);
  for (const callback of deferred) callback();
  expect(requester.told).toEqual(Array(10).fill("answered"));
});

test("gets of large values share the budget of an iteration by flow, so one of another client passes them", () => {
  const get = (name) => ({
    ...anyGet,
    read: () => ({ kind: "range" }),
    answer: () => void requester.told.push(name),
    responseBytes: 16_384,
  });
  for (let count = 0; count < 1000; count++) requests.read(Object.assign(requester, { flow: "busy" }), get("busy"));
  requests.read(Object.assign(new FakeRequestContext(), { flow: "light" }), get("light"));
  expect(requester.told).toHaveLength(64 + 32);
  const perIteration = [];
  while (deferred.length > 0) {
    const before = requester.told.length;
    for (const callback of deferred.splice(0)) callback();
    perIteration.push(requester.told.length - before);
  }
  expect(Math.max(...perIteration)).toBe(32);
  expect(requester.told).toHaveLength(1001);
  expect(requester.told.indexOf("light")).toBeLessThan(110);
});

test.each([
  [300, "answered"],
  [15_000, "etcdserver: too many requests"],
])("after gets of %d bytes have expired unread, one that has half of its time left gets: %s", (responseBytes, told) => {
  const get = { ...anyGet, read: () => ({}), answer: () => void requester.told.push("answered"), responseBytes };
  for (let count = 0; count < 20; count++) requests.read(requester, get);
  const readAt = (arrivedMs, unreadMs) =>
    requests.read(Object.assign(requester, { timeoutMs: 2000, arrivedMs, startedMs: arrivedMs - unreadMs }), get);
  readAt(5000, 2000);
  readAt(5700, 2000);
  readAt(5800, 1000);
  expect(requester.told.at(-1)).toBe(told);
});

test("a get waits for its row on the disk, and holds up no other", () => {
  isCold = true;
  const answer = (value) => void requester.told.push(value);
  const fetched = [];
  requests.read(requester, {
    ...anyGet,
    fetch: (fetches) => fetched.push(fetches.begin()),
    read: () => "cold",
    answer,
  });
  requests.read(requester, { ...anyGet, fetch: () => {}, read: () => "cached", answer });
  expect(requester.told).toEqual(["cached"]);
  fetched[0]();
  expect(requester.told).toEqual(["cached", "cold"]);
});

test("a get's fetch is in its flow, and ends with its call", () => {
  isCold = true;
  const readers = [];
  const fetch = (fetches) => readers.push(fetches.reader) && fetches.begin();
  requests.read(Object.assign(requester, { flow: "alice" }), { ...anyGet, fetch });
  expect([readers[0].flow, readers[0].hasEnded()]).toEqual(["alice", false]);
  requester.ended = true;
  expect(readers[0].hasEnded()).toBe(true);
});

test("a long read's fetches take turns with the gets of its flow, and end with its call", () => {
  const readers = [];
  const sliced = { keptBytes: 0, step: (_units, fetches) => void readers.push(fetches.reader), cancel: () => {} };
  const read = { ...anyGet, type: "Range", start: () => sliced } as never;
  requests.readLong(Object.assign(requester, { flow: "alice" }), read, expect.unreachable);
  expect([readers[0].flow, readers[0].hasEnded()]).toEqual(["ranges of alice", false]);
  requester.cancel();
  expect(readers[0].hasEnded()).toBe(true);
});

test("a get without permission fetches nothing, and one that need not wait is checked once", () => {
  isCold = true;
  auth.isEnabled = true;
  const readers = [];
  const fetch = (fetches) => readers.push(fetches.reader) && fetches.begin();
  requests.read(requester, { ...anyGet, fetch, refusal: () => "permissionDenied" });
  expect([requester.told, readers[0].hasEnded()]).toEqual([["permissionDenied"], true]);
  let checks = 0;
  requests.read(requester, { ...anyGet, refusal: () => void checks++, read: () => "cached", answer: () => {} });
  expect(checks).toBe(1);
});

test("a get is refused when 100,000 wait for the disk", () => {
  isCold = true;
  const get = { ...anyGet, fetch: (fetches) => fetches.begin(), read: expect.unreachable, answer: expect.unreachable };
  for (let count = 0; count <= 100_000; count++) requests.read(requester, get);
  expect(requester.told).toEqual(["requestTooManyRequests"]);
});

describe("read", () => {
  const answer = (value: string): void => void requester.told.push(value);
  const about = { keptBytes: 3, refusal: () => undefined, describe: () => "" };
  const read = { ...about, isSerializable: false, read: () => "value", answer };

  test("waits for its confirmation, unless the member's own data will do", () => {
    requests.read(requester, read);
    expect(requester.told).toEqual([]);
    confirming[0]?.(undefined);
    requests.read(requester, { ...read, isSerializable: true });
    expect(requester.told).toEqual(["value", "value"]);
  });

  test("is done when there is room for its answer", () => {
    requester.hasRoom = false;
    requests.read(requester, { ...read, isSerializable: true });
    expect([requester.told, requester.waiting[0]?.keptBytes]).toEqual([[], 3]);
    requester.hasRoom = true;
    requester.waiting[0]?.goOn();
    expect(requester.told).toEqual(["value"]);
  });

  test("is not done for a caller who has gone, nor when it cannot be confirmed", () => {
    requests.read(requester, read);
    confirming[0]?.("timeout");
    requests.read(requester, read);
    requester.ended = true;
    confirming[1]?.(undefined);
    expect(requester.told).toEqual(["timeout"]);
  });

  test("permission is asked once it is confirmed, and only while authentication is on", () => {
    let grants: Reason | undefined = "permissionDenied";
    const guarded = { ...read, refusal: () => grants };
    requests.read(requester, guarded);
    confirming[0]?.(undefined);
    auth.isEnabled = true;
    requests.read(requester, guarded);
    confirming[1]?.(undefined);
    requests.read(requester, guarded);
    grants = undefined;
    confirming[2]?.(undefined);
    expect(requester.told).toEqual(["value", "permissionDenied", "value"]);
  });

  test.each([
    { caller: "a JWT", isRenewed: false, refusal: undefined, told: "authOldRevision" },
    { caller: "a certificate", isRenewed: true, refusal: undefined, told: "value" },
    { caller: "a user who has lost the right", isRenewed: true, refusal: "permissionDenied", told: "permissionDenied" },
  ] as const)("permissions change during a long one of $caller: $told", ({ isRenewed, refusal, told }) => {
    auth.isEnabled = true;
    auth.revision = requester.caller.authRevision;
    let refusalNow: typeof refusal;
    const step = (): string => {
      auth.revision++;
      if (isRenewed) requester.caller = { ...requester.caller, authRevision: auth.revision };
      refusalNow = refusal;
      return "value";
    };
    const start = () => ({ step, cancel: () => {} }) as unknown as SlicedRead<string>;
    const long = { ...about, type: "Range", isSerializable: true, start, refusal: () => refusalNow } as const;
    requests.readLong(requester, long, answer);
    expect(requester.told).toEqual([told]);
  });

  describe("many that each end within their first slice", () => {
    function ask(name: string, keptBytes = 0): void {
      auth.revision = requester.caller.authRevision;
      const step = (): string => {
        nowMs += 0.75;
        if (name === "bug") throw new Error(name);
        return name;
      };
      const start = () => ({ step }) as unknown as SlicedRead<string>;
      requests.readLong(requester, { ...about, type: "Range", isSerializable: true, keptBytes, start }, answer);
    }

    /** What each turn has answered, from this one on. */
    function turns(): string[] {
      const told = [requester.told.splice(0).join()];
      while (deferred.length > 0) {
        for (const callback of deferred.splice(0)) callback();
        told.push(requester.told.splice(0).join());
      }
      return told;
    }

    test("are spread over turns, in the order in which they came", () => {
      for (const name of ["a", "b", "c", "d", "bug", "e", "f"]) ask(name);
      expect(turns()).toEqual(["a,b,c", "d,Error: bug,e", "f", ""]);
    });

    test.each([
      ["is gone", { ended: true }],
      ["has not taken its answers", { hasRoom: false }],
    ])("are not read for a client that %s meanwhile", (_what, change) => {
      for (const name of "abcd") ask(name);
      Object.assign(requester, change);
      expect(turns()).toEqual(["a,b,c", ""]);
    });

    test.each([
      [20_000, 0],
      [64, 1 << 20],
    ])("are refused behind %d of %d bytes, until those are done", (count, keptBytes) => {
      for (let i = 0; i < 3 + count + 1; i++) ask("a", keptBytes);
      expect(turns()[0]).toBe("a,a,a,requestTooManyRequests");
      expect(reads.depth()).toBe(0);
    });

    test("hashes wait among them, and let go of their revision when they are given up", () => {
      const hash = { step: () => "hash", cancel: () => answer("let go") } as unknown as SlicedRead<string>;
      for (const name of "abc") ask(name);
      requests.inSlices(hash, (result) => answer(String(result)));
      requests.inSlices(hash, (result) => answer(String(result)))();
      expect(turns()).toEqual(["a,b,c,let go", "hash"]);
    });

    test("do not wait again for what they begin themselves", () => {
      for (const name of "abcd") reads.run(() => ask(name));
      reads.defer(() => ask("e"));
      expect(turns()).toEqual(["a,b,c", "d,e", ""]);
    });
  });

  // Found beside Go etcd: a transaction without operations, by a user whose token was made before a grant.
  test("a token of earlier permissions is told to be old by a read that needs none", () => {
    auth.isEnabled = true;
    auth.revision = 5;
    const start = () => ({ step: () => "value", cancel: () => {} }) as unknown as SlicedRead<string>;
    const long = { ...about, type: "ReadonlyTxn", isSerializable: true, start } as const;
    requests.readLong(requester, long, answer);
    expect(requester.told).toEqual(["authOldRevision"]);
  });
});

const oneSlice = () => ({ step: () => "value", cancel: () => {} });

test.each([
  ["a confirmation", (done) => requests.confirm(requester, done)],
  ["a check in slices", (done) => requests.checkInSlices(requester, oneSlice(), 0, done)],
  ["a long read", (done) => requests.readLong(requester, { ...anyGet, type: "Range", start: oneSlice }, done)],
  ["a get", (answer) => requests.read(requester, { ...anyGet, isSerializable: false, read: () => "value", answer })],
])("an exception after %s fails only its call", (_, begin) => {
  auth.revision = requester.caller.authRevision;
  begin(() => {
    throw new Error("a bug");
  });
  confirming[0]?.(undefined);
  expect(requester.told).toEqual(["Error: a bug"]);
});

test("a refused write is reported only when the work that it has left is done", () => {
  const waiting = [];
  requests.write(
    requester,
    { field: InternalField.compaction, result: "compaction", bytes: new Uint8Array(1) },
    expect.unreachable,
  );
  proposed[0].done({ kind: "refused", reason: "compacted", completion: { onDone: (done) => waiting.push(done) } });
  expect(requester.told).toEqual([]);
  waiting[0]();
  expect(requester.told).toEqual(["compacted"]);
});

test("a write that still waits for its share is refused when the member stops", () => {
  const put = { field: InternalField.put, result: "put", bytes: new Uint8Array(1 << 20) };
  for (let count = 0; count === proposed.length && count < 1000; count++)
    requests.write(requester, put, expect.unreachable);
  writes.stop();
  expect(requester.told).toEqual(["stopped"]);
});

describe("a damaged role fails only the call whose leased keys are checked", () => {
  const damaged = () => {
    throw new Error("damaged");
  };

  test("when the check begins", () => {
    Object.assign(auth, { isEnabled: true, refuseAdmin: damaged });
    requests.whenKeysAllowed(requester, "read", { keys: ["a"] }, expect.unreachable);
    expect(requester.told).toEqual(["Error: damaged"]);
  });

  test("in a later slice", () => {
    function* refuseKeysTask() {
      yield;
      damaged();
    }
    Object.assign(auth, { isEnabled: true, refuseAdmin: () => "permissionDenied", refuseKeysTask });
    requests.whenKeysAllowed(requester, "read", { keys: ["a"] }, expect.unreachable);
    expect(requester.told).toEqual([]);
    for (const work of deferred) work();
    expect(requester.told).toEqual(["Error: damaged"]);
  });
});
