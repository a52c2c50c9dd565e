/**
 * Makes the private names of our classes plain ones in a bundle: `#log` becomes `$log`. Until V8 has optimised a function it
 * reads a private field as it would `this[key]`, and checks the receiver before each call of a private method; that is a
 * tenth of what a fresh member's writes cost. The compiler has checked who may use them, and no bundle is a library.
 */

import type { Plugin } from "rolldown";
import { parseSync, Visitor } from "rolldown/utils";

/**
 * The same module with plain names, character for character in the same places, so that source maps hold. It is returned
 * as it is where that could change its meaning: a class and its parent may have the same private name, `#name in` has no
 * such form, and the plain name may be taken.
 */
export function withPlainNames(code: string): string {
  const starts: number[] = [];
  const derived: { readonly start: number; readonly end: number }[] = [];
  let isSafe = true;
  new Visitor({
    PrivateIdentifier: ({ start }) => void starts.push(start),
    ClassDeclaration: (node) => void (node.superClass !== null && derived.push(node)),
    ClassExpression: (node) => void (node.superClass !== null && derived.push(node)),
    BinaryExpression({ left }) {
      if (code[left.start] === "#") isSafe = false;
    },
    Identifier({ name }) {
      if (name.startsWith("$")) isSafe = false;
    },
  }).visit(parseSync("module.js", code).program);
  if (!isSafe || derived.some(({ start, end }) => starts.some((at) => start <= at && at < end))) return code;
  const places = new Set(starts);
  return code.replace(/#/g, (mark, at: number) => (places.has(at) ? "$" : mark));
}

/** Libraries are left alone: they may count on their fields being hidden from `JSON.stringify` and the like. */
export const plainNames: Plugin = {
  name: "plain-names",
  transform: {
    filter: { id: { exclude: /node_modules/ }, code: ".#" },
    handler: (code) => ({ code: withPlainNames(code), map: null }),
  },
};
