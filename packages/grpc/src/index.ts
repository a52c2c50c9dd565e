/** gRPC over HTTP/2 and in one process, for servers and clients, and the sockets, certificates and time budget below them. */

export type { BufferOwner } from "./call.js";
export {
  type CallObserver,
  type MessageWriter,
  type MetadataEntries,
  type MetadataValue,
  type MethodHandler,
  type PeerInfo,
  type ServerCall,
  type ServiceTable,
  type Status,
  StatusCode,
  type StreamReceiver,
  sizeOfPieces,
  slowClient,
  tooLargeToSend,
} from "./call.js";
export { ByteBudget } from "./core/byte-budget.js";
export { ClientConnection } from "./core/client-connection.js";
export { grpcServices } from "./core/grpc-request.js";
export { HpackDecoder } from "./core/hpack-decoder.js";
export { encodeHeaderBlock } from "./core/hpack-encoder.js";
export { IdTable } from "./core/id-table.js";
export { clientLimits, type LimitName, serverLimits } from "./core/limits.js";
export { ChunkPool } from "./core/output.js";
export { ServerConnection } from "./core/server-connection.js";
export { shares, TimeBudget } from "./core/time-budget.js";
export { TimerWheel } from "./core/timer-wheel.js";
export { UploadBudget, type Uploader } from "./core/upload-budget.js";
export type { HttpBodyReceiver, HttpExchange, HttpHandler, HttpHeaders, UpgradedConnection } from "./http.js";
export { connectInProcess, type InProcessConnection } from "./in-process.js";
export { type GateClock, ResponseGate, type ResponseHolder, responseBudget } from "./response-gate.js";
export { BoundPort, type BoundPortOptions } from "./sockets/bound-port.js";
export { GrpcChannel } from "./sockets/channel.js";
export { clientContexts, wasChainRefused, wasChainRefusedByAlert } from "./sockets/client-chain.js";
export { type ClientTlsSettings, clientTlsSource } from "./sockets/client-tls.js";
export type { PlacesObserver } from "./sockets/connection-places.js";
export { type DialTls, dial, httpDialer } from "./sockets/dial.js";
export { decodeResponse, encodeQuery, recordType } from "./sockets/dns/message.js";
export { Resolver, systemResolver } from "./sockets/dns/resolver.js";
export { parseHosts, parseResolvConf } from "./sockets/dns/system-files.js";
export { flushResponses, flushResponsesAfter } from "./sockets/flush-batch.js";
export { addressBytes, canonicalAddress, joinHostPort } from "./sockets/ip-address.js";
export { enableKeepAlive } from "./sockets/keep-alive.js";
export { withGoKeySizes } from "./sockets/key-sizes.js";
export { bindHost, isUnspecified, listen } from "./sockets/listen.js";
export {
  inForeground,
  type LongTimer,
  setLongInterval,
  setLongTimeout,
  timerDelayMaxMs,
} from "./sockets/long-timer.js";
export { loopBudget } from "./sockets/loop-budget.js";
export { nodeGunzip } from "./sockets/node-gunzip.js";
export { serializePipelined } from "./sockets/pipelined-requests.js";
export { neverProxy, useProxy } from "./sockets/proxy.js";
export { isExempt, parseProxy, proxyVariable } from "./sockets/proxy-rules.js";
export { clearTimeout, queueMicrotask, setImmediate, setInterval, setTimeout } from "./sockets/real-timers.js";
export { isRefusal, isRefusalText } from "./sockets/refusal.js";
export type { AdminRoute } from "./sockets/server.js";
export { GrpcServer, type GrpcServerOptions, type PortService } from "./sockets/server.js";
export { nodeChunkPool } from "./sockets/socket-driver.js";
export { TlsAcceptor, type TlsGuard, type TlsSource } from "./sockets/tls-acceptor.js";
export type { TlsAlert } from "./sockets/tls-alert.js";
export { type Certificate, parseCertificate, parseCertificates } from "./sockets/x509/certificate.js";
export { chainError, rsaBitsMin } from "./sockets/x509/chain.js";
export { derElements, derValue } from "./sockets/x509/der.js";
export { commonNameOf, hostnameError } from "./sockets/x509/names.js";
export { revokedSerial } from "./sockets/x509/revocation.js";
export { presentedChain, TrustStore } from "./sockets/x509/trust.js";
export { type TlsContents, validitiesOf } from "./sockets/x509/validity.js";
export { ZonedUrl } from "./sockets/zoned-url.js";
export { GrpcError, type UnaryRequest, unary } from "./unary.js";
