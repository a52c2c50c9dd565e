/** The member cannot start, for a reason that the operator must fix. The message is one line. */
export class BootstrapError extends Error {
  override readonly name = "BootstrapError";
}

/** The member has lost records of its log, and may have forgotten votes or acknowledgements. It needs a new id. */
export class LostRecordsError extends BootstrapError {}
