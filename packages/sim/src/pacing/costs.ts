/**
 * The CPU time of each step of a member, in milliseconds on a core of its own. They are fitted to profiles of secured members: a
 * follower takes about 0.11 ms to read and refuse an update of 15 kB, and 0.64 ms to serve it.
 */
export const costs = {
  iteration: 0.005,
  /** System calls, TLS and Node's streams, for each read or write of a socket and for each of its bytes. */
  socketCall: 0.015,
  socketByte: 0.000_003_5,
  /** HTTP/2 */
  frame: 0.005,
  frameByte: 0.000_001_5,
  /** Admission, up to the decision whether a call is refused. */
  call: 0.01,
  response: 0.01,
  checkByte: 0.000_003,
  /** A message between members, at its sender and again at its receiver. */
  message: 0.03,
  entry: 0.002,
  entryByte: 0.000_007,
  walByte: 0.000_004,
  apply: 0.008,
  applyByte: 0.000_007,
  applyGrant: 0.06,
  readKey: 0.002,
  readByte: 0.000_001,
  accept: 0.15,
  /** The server's two parts of a TLS handshake. */
  hello: 1.2,
  finished: 0.8,
  password: 20,
} as const;
