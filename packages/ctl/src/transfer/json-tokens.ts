/** JSON as text, so that a number of 64 bits keeps every digit, which `JSON.parse` does not grant. */

const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|[^\s{}[\],:"]+|[{}[\],:]/g;

export function jsonTokens(text: string): readonly string[] {
  return text.match(tokens) ?? [];
}

/** Of valid JSON: without a space between tokens. */
export function compactJson(text: string): string {
  return jsonTokens(text).join("");
}
