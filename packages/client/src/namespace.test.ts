import { isDecodeError, kv, type Method, messageBytes, watch } from "@etcd-ts/api";
import { expect, it } from "vitest";
import { Namespace } from "./namespace.js";
import {
  type CallReceiver,
  type Connection,
  type ConnectionCall,
  singleConnection,
  type Transport,
} from "./transport.js";

const bytes = (latin1: string): Uint8Array => Uint8Array.from(latin1, (char) => char.charCodeAt(0));
const text = (message: Uint8Array): string => String.fromCharCode(...message);

/** A server that keeps what it is sent, and answers with `answer`. */
function recorder(answer: Uint8Array): { readonly transport: Transport; readonly received: Uint8Array[] } {
  const received: Uint8Array[] = [];
  const connection: Connection = {
    open: (_path, _options, receiver) =>
      ({
        sendLast: (size, write) => {
          const message = new Uint8Array(size);
          write(message, 0);
          received.push(message);
          receiver.onMessage(answer);
        },
      }) as Partial<ConnectionCall> as ConnectionCall,
  };
  return { transport: singleConnection(connection), received };
}

/** What a server behind the namespace gets of a request, and what the caller gets of its answer. */
function through<Q, QI, R, RI>(prefix: string, method: Method<Q, QI, R, RI>, request: Uint8Array, answer: RI) {
  const { transport, received } = recorder(messageBytes(method.response, answer));
  const answers: Uint8Array[] = [];
  const receiver: CallReceiver = { onMessage: (message) => void answers.push(message), onEnd: () => {} };
  const call = new Namespace(bytes(prefix)).within(transport).connectTo("").open(method.path, {}, receiver);
  call.sendLast(request.length, (target, offset) => target.set(request, offset));
  const [asked = new Uint8Array(), answered = new Uint8Array()] = [received[0], answers[0]];
  return { asked: method.request.decode(asked), answered: method.response.decode(answered) };
}

it.each([
  ["one key", "pfx/", "a", "", "pfx/a", ""],
  ["a range", "pfx/", "abc", "def", "pfx/abc", "pfx/def"],
  ["all keys from one on", "pfx/", "abc", "\0", "pfx/abc", "pfx0"],
  ["the same where nothing is above the prefix", "\xff\xff", "abc", "\0", "\xff\xffabc", "\0"],
  ["no key, which the server refuses", "pfx/", "", "", "", ""],
])("asks for %s within the prefix", (_name, prefix, key, rangeEnd, innerKey, innerEnd) => {
  const request = messageBytes(kv.range.request, { key: bytes(key), rangeEnd: bytes(rangeEnd) });
  const { asked, answered } = through(prefix, kv.range, request, { kvs: [{ key: bytes(`${prefix}found`) }] });
  expect([text(asked.key), text(asked.rangeEnd)]).toEqual([innerKey, innerEnd]);
  expect(answered.kvs.map((pair) => text(pair.key))).toEqual(["found"]);
});

it("takes a watch without a key for one of the first there can be", () => {
  const create = { kind: "createRequest", value: { rangeEnd: bytes("\0") } } as const;
  const request = messageBytes(watch.watch.request, { requestUnion: create });
  const { asked } = through("pfx/", watch.watch, request, {});
  expect(asked.requestUnion?.value).toMatchObject({ key: bytes("pfx/\0"), rangeEnd: bytes("pfx0") });
});

it("reaches into transactions within transactions", () => {
  const get = { request: { kind: "requestRange", value: { key: bytes("a") } } } as const;
  const put = { request: { kind: "requestPut", value: { key: bytes("b") } } } as const;
  const inner = { request: { kind: "requestTxn", value: { failure: [put] } } } as const;
  const request = messageBytes(kv.txn.request, { compare: [{ key: bytes("c") }], success: [get, inner] });
  const found = { response: { kind: "responseRange", value: { kvs: [{ key: bytes("pfx/a") }] } } } as const;
  const nested = { response: { kind: "responseTxn", value: { responses: [found] } } } as const;
  const { asked, answered } = through("pfx/", kv.txn, request, { responses: [nested] });
  expect(text(messageBytes(kv.txn.request, asked)).match(/pfx\/./g)).toEqual(["pfx/c", "pfx/a", "pfx/b"]);
  expect(text(messageBytes(kv.txn.response, answered))).not.toContain("pfx/");
});

it("lets nothing through that it cannot read", () => {
  const send = () => through("pfx/", kv.range, new Uint8Array([0xff]), {});
  expect(send).toThrow(expect.toSatisfy(isDecodeError));
});

it("passes flow control and the end of the requests through", () => {
  const seen: string[] = [];
  const steps = ["pauseReceiving", "resumeReceiving", "halfClose"] as const;
  const inner = Object.fromEntries(steps.map((step) => [step, () => seen.push(step)]));
  const transport = singleConnection({
    open(_path, _options, receiver) {
      receiver.onDrain();
      return { ...inner, unsentBytes: 7 };
    },
  });
  const connection = new Namespace(bytes("pfx/")).within(transport).connectTo("");
  const call = connection.open(watch.watch.path, {}, { onDrain: () => seen.push("drain") });
  for (const step of steps) call[step]();
  expect([call.unsentBytes, ...seen]).toEqual([7, "drain", ...steps]);
});
