/** This member lacks entries that it has acknowledged, or the leader lacks committed ones. */
export class LogLostError extends Error {
  override readonly name = "LogLostError";
}
