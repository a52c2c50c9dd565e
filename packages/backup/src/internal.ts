/** What our other packages use, and users are not promised. */

export { bumpForRestore } from "./revision-bump.js";
