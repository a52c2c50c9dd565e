/** Parts for the repository's other packages. Not promised to users. */

export { daysAsHours } from "./days.js";
export { exitOnSignalsAsFirstProcess, signalListenerCount } from "./first-process.js";
export { escapeControls, printable, shortened } from "./printable.js";
export { hidden, isSecretFlag, secretsIn, shownArgument, shownUrl, withoutSecrets } from "./secrets.js";
export { type HttpResponse, type MemberRequest, shortRequest } from "./short-request.js";
export { absoluteTime, parsePastTime } from "./time.js";
