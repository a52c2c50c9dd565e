/**
 * The JSON gateway: `POST /v3/…` with the JSON of a request calls the same handlers as gRPC does. A bidirectional
 * method takes any number of JSON values, concatenated or line by line, and responds while they arrive.
 *  Texts, statuses and headers are those of etcd's (grpc-gateway v2); unlike there, a stream whose input is not JSON
 *  gets the error and is ended instead of left open. Source: wire behaviour of etcd 3.7.3.
 */

import { type AnyMethod, type Base64Writer, methodsByHttpPath } from "@etcd-ts/api";
import { type MethodHandler, type ServiceTable, StatusCode } from "@etcd-ts/grpc";
import type { Clock } from "../env.js";
import { Scheduler, schedulerOf } from "../scheduler/scheduler.js";
import { backlogOf, type GatewayBudget } from "./gateway-backlog.js";
import { RequestReader, StreamBody, WholeBody } from "./gateway-body.js";
import { deadlineExceeded, GatewayCall, refuseExchange } from "./gateway-call.js";
import { readCallHead } from "./gateway-metadata.js";
import type { MemberExchange, MemberHandler } from "./guarded-exchange.js";
import type { ResponseTools } from "./json-response.js";
import { respondWith } from "./response.js";
import { pathOf } from "./target.js";

export interface GatewayOptions {
  /** The handlers; a method that is not among them gets Unimplemented, as over gRPC. */
  readonly services: ServiceTable;
  /** Largest request message, as for gRPC: `--max-request-bytes` and 512 KiB. */
  readonly requestBytesMax: number;
  readonly clock: Clock;
  readonly writeBase64: Base64Writer;
  /** Without it responses are not counted. */
  readonly budget?: GatewayBudget;
  /** Called with the client's address when a request is refused for its size. */
  readonly onTooLarge?: (address: string) => void;
}

const notFound = respondWith(() => jsonError(404, StatusCode.notFound, "Not Found"));
const methodNotAllowed = respondWith(() => jsonError(501, StatusCode.unimplemented, "Method Not Allowed"));

function jsonError(status: number, code: StatusCode, message: string) {
  return { status, headers: { "content-type": "application/json" }, body: JSON.stringify({ code, message }) };
}

export function createGateway(options: GatewayOptions): MemberHandler {
  const tools = {
    queue: (schedulerOf(options.clock) ?? new Scheduler(options.clock)).queues.json,
    writeBase64: options.writeBase64,
  };
  return (exchange) => {
    const method = methodsByHttpPath.get(pathOf(exchange));
    if (method === undefined) return notFound(exchange);
    if (exchange.method !== "POST") return methodNotAllowed(exchange);
    const handler = options.services.get(method.path);
    if (handler === undefined) {
      const message = `unknown method ${method.name} for service ${method.service}`;
      return refuseExchange(exchange, { code: StatusCode.unimplemented, message });
    }
    startCall({ method, handler }, exchange, options, tools);
  };
}

/** A deadline nearer than this has passed before a call can begin. */
const timeoutMsMin = 0.001;

interface Route {
  readonly method: AnyMethod;
  readonly handler: MethodHandler;
}

function startCall(
  { method, handler }: Route,
  exchange: MemberExchange,
  { clock, requestBytesMax, budget, onTooLarge }: GatewayOptions,
  tools: ResponseTools,
): void {
  const head = readCallHead(exchange.headers);
  if (head.kind === "refused") {
    return refuseExchange(exchange, { code: StatusCode.invalidArgument, message: head.error });
  }
  if (head.timeoutMs !== undefined && head.timeoutMs < timeoutMsMin) return refuseExchange(exchange, deadlineExceeded);
  const setTimer = (delayMs: number, callback: () => void) => clock.setTimer(delayMs, callback);
  const { observer } = handler;
  const backlog = budget && backlogOf(budget, exchange.peer);
  const call = new GatewayCall({
    method,
    exchange,
    head,
    tools,
    backlog,
    budget,
    arrivedMs: clock.now(),
    observer,
    setTimer,
  });
  const reader = new RequestReader({
    typeName: method.request.typeName,
    exchange,
    queue: tools.queue,
    requestBytesMax,
    onTooLarge,
  });
  if (handler.kind === "stream") {
    const receiver = new StreamBody(call, reader);
    call.start(() => receiver.deliver());
    exchange.receive(receiver);
    call.handedOver();
    receiver.open(handler.open(call));
  } else {
    call.start();
    const handle = (request: Uint8Array): void => {
      call.handedOver();
      call.received(request);
      handler.handle(call, request);
    };
    exchange.receive(new WholeBody(call, reader, handle));
  }
}
