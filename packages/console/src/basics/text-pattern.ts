/** Finds a text in keys and values regardless of case. It works on their bytes, so they need not be valid UTF-8. */

import { type ByteText, decodeText, encodeText } from "./bytes.js";

const character = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|./gs;

/** Letters whose cases `toLowerCase` and `toUpperCase` do not all reach: Turkish i, Greek sigma and German sharp s. */
const families = ["iIİı", "σΣς", "ßẞ"];

/** The pattern is for `ByteText`. An accented letter also matches its decomposed form. */
export function textPattern(needle: ByteText): RegExp {
  const composed = decodeText(needle)?.normalize("NFC");
  const pattern = (bytes: ByteText): string =>
    bytes.replace(character, (each) => `(?:${formsOf(each).map(escaped).join("|")})`);
  return new RegExp([...new Set([needle, encodeText(composed ?? "") || needle])].map(pattern).join("|"));
}

function formsOf(bytes: ByteText): readonly ByteText[] {
  const letter = decodeText(bytes);
  if (letter === undefined) return [bytes];
  const family = families.find((each) => each.includes(letter)) ?? "";
  const upper = letter.toUpperCase();
  const cases = [letter, letter.toLowerCase(), upper, upper.toLowerCase(), ...family];
  return [...new Set(cases.flatMap((each) => [each, each.normalize("NFD")]))].map(encodeText);
}

function escaped(bytes: ByteText): string {
  return bytes.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
}
