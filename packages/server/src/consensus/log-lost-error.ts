/** The leader knows that this member has acknowledged entries which its log does not have. */
export class LogLostError extends Error {
  override readonly name = "LogLostError";
}
