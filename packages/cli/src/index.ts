/**
 * Command lines as Go's cobra and pflag read them, for all of etcd's tools: commands by unambiguous beginnings, flags
 * anywhere, help, completion, exit codes, and Go's forms of numbers and durations.
 */

export {
  type Command,
  flag,
  type Invocation,
  type Io,
  intFlag,
  type OutputStream,
  stringFlag,
  type Terminal,
} from "./command.js";
export { makeCompletionCommand } from "./completion-scripts.js";
export { daysAsHours } from "./days.js";
export { type DiscoveredEndpoint, discoverEndpoints, endpointUrl } from "./discovery.js";
export { badArguments, ExitCode, ExitError, fileErrorText, textOf } from "./exit.js";
export { exitOnSignalsAsFirstProcess, signalListenerCount } from "./first-process.js";
export type { FlagSpec, FlagValues } from "./flags.js";
export { FlagError, type ParsedFlags, parseFlags } from "./flags.js";
export {
  formatDuration,
  hexEscaped,
  hexId,
  humanBytes,
  parseInt64,
  parseUint64,
  quote,
  unquote,
  unquotedBytes,
} from "./go-text.js";
export { flagLines, helpFlag, usageText } from "./help.js";
export { nodeIo } from "./node-io.js";
export { escapeControls, printable, shortened } from "./printable.js";
export { nameProcess } from "./process-title.js";
export { helpCommand, type Program, runProgram } from "./program.js";
export { ProgressBar } from "./progress-bar.js";
export { editDistance } from "./resolve.js";
export { hidden, isSecretFlag, secretsIn, shownArgument, shownUrl, withoutSecrets } from "./secrets.js";
export { type HttpResponse, type MemberRequest, shortRequest } from "./short-request.js";
export { descriptorOf, type InputStream, openInput } from "./streams.js";
export { table } from "./table.js";
export { absoluteTime, parsePastTime } from "./time.js";
