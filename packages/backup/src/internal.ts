/** What our other packages use, and users are not promised. */

export { bufferDefault } from "./continuous/options.js";
export { lastLifeOf } from "./current/last-life.js";
export { type Presence, presenceAfter } from "./current/presence.js";
export { setCurrentHistory } from "./current/write-record.js";
export { OtherHistoryError } from "./error.js";
export { isolateDirectory } from "./files.js";
export { candidatesText } from "./moment-at-time.js";
export { directoryAt, storeDigestOf } from "./object-store.js";
export { refusalToChoose } from "./restoring.js";
export { bumpForRestore } from "./revision-bump.js";
export { removeAllScratch } from "./scratch.js";
export type { Provenance } from "./writer.js";
