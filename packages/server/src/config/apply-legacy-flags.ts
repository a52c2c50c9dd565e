/** Translates the flags of earlier etcd versions into today's flags and feature gates. */

import type { Note } from "./environment.js";
import type { FlagValues } from "./flag-values.js";
import { flagTable } from "./flags.js";
import { legacyFlags, legacyValues } from "./legacy-flags.js";

/**
 * Gives the legacy flags and values that were set their effect, with a warning for each. Where today's flag or gate is set too, it
 * wins. Returns the error, if any.
 */
export function applyLegacyFlags(values: FlagValues, notes: Note[]): string | undefined {
  for (const [flag, text] of legacyValues) {
    if (values.textOf(flag) !== text) continue;
    values.setText(flag, flagTable[flag].default);
    const message = `--${flag}=${text} was removed from etcd; ${flagTable[flag].default} is used instead`;
    notes.push({ level: "warn", message, fields: { flag } });
  }
  const gates: string[] = [];
  for (const [name, legacy] of legacyFlags) {
    const text = values.textOf(name);
    if (text === undefined) continue;
    let advice = "it has no effect";
    if ("gate" in legacy) {
      gates.push(`${legacy.gate}=${text}`);
      advice = `use --feature-gates=${legacy.gate}=${text}`;
    } else if ("flag" in legacy && values.isSet(legacy.flag)) {
      advice = `it has no effect, since --${legacy.flag} is set`;
    } else if ("flag" in legacy) {
      advice = `use --${legacy.flag}`;
      const error = values.setText(legacy.flag, text);
      if (error !== undefined) return `--${name}: ${error}`;
    } else if (legacy.only !== undefined && text !== legacy.only && text !== "") {
      return `--${name}=${text} is not supported: it was removed from etcd`;
    }
    notes.push({ level: "warn", message: `--${name} was removed from etcd; ${advice}`, fields: { flag: name } });
  }
  if (gates.length === 0) return undefined;
  return values.setText("feature-gates", [...gates, values.textOf("feature-gates") ?? ""].join(","));
}
