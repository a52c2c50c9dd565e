/** The readers of imported files, with the JSON parser that they use. */

import {
  type Destination,
  type ImportError,
  type ImportFile,
  type ImportFormat,
  problemText,
  type ReadImport,
  readImport as read,
} from "@etcd-ts/ctl/transfer";
import type { Both } from "../words/both.js";
import { problemWords } from "../words/import-problems.js";

export { jsonErrorOffset } from "@etcd-ts/ctl/transfer";

export function readImport(
  file: ImportFile,
  format: ImportFormat | undefined,
  destination: Destination,
): Promise<ReadImport> {
  // By this path the build knows the module as one that is loaded on demand.
  return read(file, format, destination, () => import("../on-demand/yaml.js"));
}

export function causeOf({ problem }: ImportError): Both<string> {
  return { en: problemText(problem, problemWords.en), zh: problemText(problem, problemWords.zh) };
}
