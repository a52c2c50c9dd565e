/** What our other packages use, and users are not promised. */

export { OtherHistoryError } from "./error.js";
export { isolateDirectory } from "./files.js";
export { bumpForRestore } from "./revision-bump.js";
export { removeAllScratch } from "./scratch.js";
