/** HTTP work that waits for the scheduler. Over HTTP/2 a few kilobytes hold a thousand requests. */

import type { WorkQueue } from "../scheduler/scheduler.js";
import type { MemberExchange, MemberHandler } from "./guarded-exchange.js";
import { plainError, respondWith } from "./response.js";

const busy = respondWith(() => plainError(503, "too many requests at once"));

/** Queues a step for an exchange. It is dropped if the exchange ends first, and an exception ends only the exchange. */
export function scheduleStep(queue: WorkQueue, exchange: MemberExchange, step: () => void): void {
  queue.defer(() => {
    if (exchange.ended) return;
    try {
      step();
    } catch (error) {
      exchange.fail(error);
    }
  }, exchange.peer.address);
}

/** Responds with 503, and calls `onBusy` with the client's address, when the queue is full or the response budget is used up. */
export function scheduled(
  queue: WorkQueue,
  hasRoom: () => boolean,
  handler: MemberHandler,
  onBusy?: (address: string) => void,
): MemberHandler {
  const refuse: MemberHandler = (exchange) => {
    onBusy?.(exchange.peer.address);
    busy(exchange);
  };
  return (exchange) => {
    if (queue.rejects(exchange.peer.address)) refuse(exchange);
    else scheduleStep(queue, exchange, () => (hasRoom() ? handler : refuse)(exchange));
  };
}
