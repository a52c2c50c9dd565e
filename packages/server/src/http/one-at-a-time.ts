/** For large answers that anybody may ask for: over HTTP/2 a few kilobytes are a thousand requests. */

import type { Turns } from "../scheduler/slices.js";
import { answering, plainError } from "./answer.js";
import type { MemberExchange, MemberHandler } from "./guarded-exchange.js";

const waitingMax = 256;

const busy = answering(() => plainError(503, "too many requests at once"));

/** Begins one request in a turn. Answers 503 when too many wait, or what clients have not taken leaves no room. */
export function oneAtATime(turns: Turns, hasRoom: () => boolean, handler: MemberHandler): MemberHandler {
  const waiting: MemberExchange[] = [];
  const beginNext = (): void => {
    const exchange = waiting.shift() as MemberExchange;
    if (waiting.length > 0) turns.defer(beginNext);
    try {
      if (hasRoom()) handler(exchange);
      else busy(exchange);
    } catch (error) {
      exchange.fail(error);
    }
  };
  return (exchange) => {
    if (waiting.length >= waitingMax) busy(exchange);
    else if (waiting.push(exchange) === 1) turns.defer(beginNext);
  };
}
