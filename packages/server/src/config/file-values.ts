/** Converts a value in the configuration file to the text that its flag would have on the command line. */

import { parseBool, parseDuration } from "@etcd-ts/cli/go-values";
import type { FlagKind } from "./flags.js";
import { accepted, type Parsed, refused } from "./parsed.js";

const listKinds: readonly FlagKind[] = ["gates", "list", "origins", "set", "urls"];
const bareNumber = /^[-+]?(?:\d[\d_]*(?:\.\d*)?(?:e[-+]?\d+)?|0x[\da-f_]+)$/i;

/** `leaf` is a scalar as it was written, or a sequence of them. */
export function flagText(kind: FlagKind, leaf: unknown): Parsed<string> {
  const isList = Array.isArray(leaf) && listKinds.includes(kind) && leaf.every((item) => typeof item === "string");
  const text = isList ? leaf.join(",") : leaf;
  if (typeof text !== "string") {
    return refused(listKinds.includes(kind) ? "must be text or a sequence of texts" : "must be a single value");
  }
  if (text.includes("\ufffd")) return refused("has characters that are not valid UTF-8; save the file as UTF-8");
  if (/^[“”„‘’].*[“”‘’]$/.test(text)) return refused(`${text} is in typographic quotes; use ' or "`);
  switch (kind) {
    case "bool":
      return switchText(text);
    case "duration":
      return durationText(text);
    case "int":
    case "uint":
    case "uint32":
      // YAML also writes whole numbers as 1e9 and 1000.0.
      return accepted(/[.e]/i.test(text) ? String(wholeNumber(text) ?? text) : text);
    default:
      return accepted(listKinds.includes(kind) ? text.trim().replace(/\s*,\s*/g, ",") : text);
  }
}

/** Whether a duration was written without a unit, and so means nanoseconds. */
export function isBareNumber(leaf: unknown): boolean {
  return typeof leaf === "string" && bareNumber.test(leaf);
}

function switchText(text: string): Parsed<string> {
  const value = /^(?:y|yes|on)$/i.test(text) || (/^(?:n|no|off)$/i.test(text) ? false : parseBool(text));
  return value === undefined ? refused(`${JSON.stringify(text)} must be true or false`) : accepted(String(value));
}

function durationText(text: string): Parsed<string> {
  const nanoseconds = wholeNumber(text);
  if (nanoseconds !== undefined) return accepted(`${nanoseconds}ns`);
  if (parseDuration(text) !== undefined) return accepted(text);
  return refused(`${JSON.stringify(text)} is not a duration such as 500ms, 30s, 10m or 1h30m`);
}

function wholeNumber(text: string): bigint | undefined {
  const value = bareNumber.test(text) ? Number(text.replaceAll("_", "")) : Number.NaN;
  return Number.isInteger(value) ? BigInt(value) : undefined;
}
