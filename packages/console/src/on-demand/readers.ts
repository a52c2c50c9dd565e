/** The readers of imported files, with the JSON parser that they use. */

export { jsonErrorOffset } from "../transfer/json-document.js";
export { readImport } from "../transfer/read-import.js";
