export {
  type CallObserver,
  type MessageWriter,
  type MetadataEntries,
  type MetadataValue,
  type MethodHandler,
  type OnError,
  type PeerInfo,
  type RequestHandler,
  type ServerCall,
  type ServiceTable,
  type Status,
  StatusCode,
  type StreamHandler,
  type StreamReceiver,
  sizeOfPieces,
  slowClient,
  tooLargeToSend,
} from "./call.js";
export {
  type ConnectionLimits,
  clientLimits,
  type KeepaliveLimits,
  type LimitName,
  serverLimits,
} from "./core/limits.js";
export {
  type AnswerBudget,
  AnswerGate,
  answerBudget,
  flushAnswers,
  flushAnswersAfter,
  inTurn,
  TlsDoor,
  type TlsDoorOptions,
  type UnaryAnswer,
  writeDirectly,
} from "./deprecated.js";
export type { HttpBodyReceiver, HttpExchange, HttpHandler, HttpHeaders, UpgradedConnection } from "./http.js";
export {
  connectInProcess,
  type InProcessConnection,
  type InProcessLimits,
  type InProcessScheduler,
} from "./in-process.js";
export {
  type GateClock,
  type Reader,
  type ResponseBudget,
  ResponseGate,
  type ResponseHolder,
  responseBudget,
} from "./response-gate.js";
export { BoundPort, type BoundPortOptions, type PortPlace } from "./sockets/bound-port.js";
export { type ChannelOptions, type ChannelState, GrpcChannel } from "./sockets/channel.js";
export type { PlacesObserver } from "./sockets/connection-places.js";
export { flushResponses, flushResponsesAfter } from "./sockets/flush-batch.js";
export { enableKeepAlive } from "./sockets/keep-alive.js";
export { serializePipelined } from "./sockets/pipelined-requests.js";
export { GrpcServer, type GrpcServerOptions, type ListenTarget, type PortService } from "./sockets/server.js";
export { TlsAcceptor, type TlsAcceptorOptions, type TlsGuard, type TlsSource } from "./sockets/tls-acceptor.js";
export { GrpcError, type UnaryRequest, type UnaryResponse, unary } from "./unary.js";
