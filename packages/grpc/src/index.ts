export {
  type AnswerBudget,
  AnswerGate,
  answerBudget,
  type GateClock,
  type Reader,
  type ResponseHolder,
} from "./answer-gate.js";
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
export { TlsDoor, type TlsDoorOptions, writeDirectly } from "./deprecated.js";
export type { HttpBodyReceiver, HttpExchange, HttpHandler, HttpHeaders, UpgradedConnection } from "./http.js";
export {
  connectInProcess,
  type InProcessConnection,
  type InProcessLimits,
  type InProcessScheduler,
} from "./in-process.js";
export { BoundPort, type BoundPortOptions, type PortPlace } from "./sockets/bound-port.js";
export { type ChannelOptions, type ChannelState, GrpcChannel } from "./sockets/channel.js";
export type { PlacesObserver } from "./sockets/connection-places.js";
export { inTurn } from "./sockets/in-turn.js";
export { enableKeepAlive } from "./sockets/keep-alive.js";
export { GrpcServer, type GrpcServerOptions, type ListenTarget, type PortService } from "./sockets/server.js";
export { TlsAcceptor, type TlsAcceptorOptions, type TlsGuard, type TlsSource } from "./sockets/tls-acceptor.js";
export { flushAnswers, flushAnswersAfter } from "./sockets/turn-flush.js";
export { GrpcError, type UnaryAnswer, type UnaryRequest, unary } from "./unary.js";
