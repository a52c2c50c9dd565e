/** Reads a file to import, in the format that the user chose or that its name and content show. */

import { envSettings } from "./env-settings.js";
import { decodeFile } from "./file-text.js";
import { ImportError } from "./import-error.js";
import type { ImportFormat } from "./import-formats.js";
import { JsonDocument } from "./json-document.js";
import { jsonSettings } from "./json-settings.js";
import { otherFormatOf, readIfSame } from "./other-formats.js";
import { isConsulExport, type KeyFile, readConsulExport, readKeyFile } from "./read-key-file.js";
import { caveatsOf, type Destination, entriesOf, type Setting } from "./settings.js";
import { type LoadYaml, yamlSettings } from "./yaml-settings.js";

export interface ImportFile {
  readonly name: string;
  readonly bytes: Uint8Array;
}

export interface ReadImport extends KeyFile {
  readonly format: ImportFormat;
  readonly isFromConsul?: boolean;
}

/** Throws `ImportError`. */
export async function readImport(
  { name, bytes }: ImportFile,
  chosen: ImportFormat | undefined,
  destination: Destination,
  loadYaml: LoadYaml,
): Promise<ReadImport> {
  const text = decodeFile(bytes);
  const format = chosen ?? guessFormat(name, text);
  try {
    const document = format === "keys" || format === "json" ? new JsonDocument(text) : undefined;
    if (document !== undefined && isConsulExport(document)) {
      return { format: "keys", isFromConsul: true, ...readConsulExport(document) };
    }
    if (document !== undefined && (chosen === undefined ? isKeyFile(document) : chosen === "keys")) {
      return { format: "keys", ...readKeyFile(document) };
    }
    const other = chosen === undefined ? otherFormatOf(name, format) : undefined;
    const readText = async (): Promise<readonly Setting[]> =>
      format === "env" ? envSettings(text) : yamlSettings(text, loadYaml);
    const settings = document ? jsonSettings(document) : await (other ? readIfSame(other, text, readText) : readText());
    if (chosen === undefined && isExportInYaml(settings)) throw new ImportError({ kind: "notKeyFile" });
    const jsonValueCount = settings.filter(({ isJson }) => isJson).length;
    const entries = entriesOf(settings, destination);
    return { format, entries, jsonValueCount, isPartial: false, caveats: caveatsOf(settings) };
  } catch (error) {
    // The parsers recurse, so thousands of nested brackets overflow the stack.
    throw error instanceof RangeError ? new ImportError({ kind: "expandsTooFar" }) : error;
  }
}

function guessFormat(name: string, text: string): ImportFormat {
  // JSON is valid YAML, so an export that was saved under such a name would become one value.
  if (/^\s*\{\s*"(keys"\s*:\s*\[|header"\s*:\s*\{\s*"cluster_id")/.test(text)) return "json";
  if (/^\s*\[\s*(\{\s*"|\])/.test(text)) return "json";
  const named = formatOfName(name);
  if (named !== "yaml" && /^\s*\{/.test(text)) return "json";
  const firstLine = /^[ \t]*[^\s#].*/m.exec(text)?.[0] ?? "";
  return named ?? (/(^|\.)env(\.|$)/i.test(name) || /^\s*(export\s+)?[^\s:=]+\s*=/.test(firstLine) ? "env" : "yaml");
}

/** Returns the format that the name's last extension states. Any other format is a guess. */
export function formatOfName(name: string): ImportFormat | undefined {
  if (/\.ya?ml$/i.test(name)) return "yaml";
  if (/\.json$/i.test(name)) return "json";
  return /\.env$/i.test(name) ? "env" : undefined;
}

/** A faulty export must be refused, not taken for settings with the name `keys`. */
function isKeyFile(document: JsonDocument): boolean {
  if (document.root.type !== "object") return false;
  const fields = document.fields(document.root);
  const holdsObjects = (name: string): boolean => {
    const list = fields.get(name);
    if (list?.type !== "array") return false;
    return fields.size === 1 || list.children?.some(({ type }) => type === "object") === true;
  };
  const header = fields.get("header");
  const isEtcdctl = header?.type === "object" && document.fields(header).has("revision");
  return isEtcdctl || holdsObjects("keys") || holdsObjects("kvs");
}

/** An export that a tool has converted to YAML must not be taken for one setting with the name `keys`. */
function isExportInYaml([first, second]: readonly Setting[]): boolean {
  return second === undefined && first?.path.join() === "keys" && /^\[(\]|\{"key(Base64)?":)/.test(first.value);
}
