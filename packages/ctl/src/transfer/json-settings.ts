/** Plain JSON: nested objects become folders. Numbers keep their digits, and arrays are stored as JSON text. */

import { type ByteText, encodeText } from "./bytes.js";
import type { JsonDocument, Node } from "./json-document.js";
import { compactJson } from "./json-tokens.js";
import type { Setting } from "./settings.js";

/** Throws `ImportError`. */
export function jsonSettings(document: JsonDocument): readonly Setting[] {
  const { root } = document;
  if (root.type !== "object") throw document.error({ kind: "notMapping" }, root);
  const settings: Setting[] = [];
  const addFields = (object: Node, parents: readonly ByteText[]): void => {
    for (const [field, node] of document.fields(object)) {
      const path = [...parents, document.text(node.parent?.children?.[0] ?? node, field)];
      if (node.type === "null") throw document.error({ kind: "nullValue", field }, node);
      if (node.type === "object" && node.children?.length !== 0) addFields(node, path);
      else {
        const value =
          node.type === "string" ? document.text(node, field) : encodeText(compactJson(document.source(node)));
        settings.push({ path, value, isJson: node.children !== undefined, line: () => document.lineOf(node) });
      }
    }
  };
  addFields(root, []);
  return settings;
}
