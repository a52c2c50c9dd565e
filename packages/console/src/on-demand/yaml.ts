/** The YAML parser. The build makes a file of its own from each module in this directory (`scripts/console-page.ts`). */

export { isAlias, isMap, isScalar, isSeq, parseAllDocuments, visit } from "yaml";
