/** Names that earlier releases exported. */

import { type ResponseBudget, ResponseGate, responseBudget } from "./response-gate.js";
import { flushResponses, flushResponsesAfter } from "./sockets/flush-batch.js";
import { serializePipelined } from "./sockets/pipelined-requests.js";
import { TlsAcceptor, type TlsAcceptorOptions } from "./sockets/tls-acceptor.js";
import type { UnaryResponse } from "./unary.js";

/** @deprecated Use `ResponseGate`. */
export const AnswerGate: typeof ResponseGate = ResponseGate;
/** @deprecated Use `ResponseGate`. */
export type AnswerGate = ResponseGate;
/** @deprecated Use `ResponseBudget`. */
export type AnswerBudget = ResponseBudget;
/** @deprecated Use `responseBudget`. */
export const answerBudget: typeof responseBudget = responseBudget;
/** @deprecated Use `UnaryResponse`. */
export type UnaryAnswer<T> = UnaryResponse<T>;
/** @deprecated Use `flushResponses`. */
export const flushAnswers: typeof flushResponses = flushResponses;
/** @deprecated Use `flushResponsesAfter`. */
export const flushAnswersAfter: typeof flushResponsesAfter = flushResponsesAfter;
/** @deprecated Use `serializePipelined`. */
export const inTurn: typeof serializePipelined = serializePipelined;

/** @deprecated Use `TlsAcceptor`. */
export const TlsDoor: typeof TlsAcceptor = TlsAcceptor;
/** @deprecated Use `TlsAcceptor`. */
export type TlsDoor = TlsAcceptor;
/** @deprecated Use `TlsAcceptorOptions`. */
export type TlsDoorOptions = TlsAcceptorOptions;

/**
 * Returns how many bytes were written past the socket's stream, which is always 0: the rest is for `socket.write`.
 *
 * @deprecated Use `socket.write`.
 */
export function writeDirectly(_socket: unknown, _bytes: Uint8Array, _length: number): number {
  return 0;
}
