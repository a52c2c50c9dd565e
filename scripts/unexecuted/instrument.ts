/**
 * Adds probes to a source file. A probe appends its number to a file when it first runs. Unlike V8's coverage, that also
 * works in a process that is killed, in a bundle with a code cache, and under the simulator's loader.
 */

import { type Node, readSource, walk } from "../check-imports/syntax.js";

export interface Probe {
  /** `effect` is a call that may stop a member, or move or delete a file. It is recognized by its name. */
  readonly kind: "function" | "effect";
  readonly path: string;
  readonly line: number;
  readonly text: string;
}

export interface Instrumented {
  readonly text: string;
  /** They are numbered from `firstNumber` on. */
  readonly probes: readonly Probe[];
}

const effectName = /^(exit|failed|halt|onFailure|removed|(remove|rename|rm|rmdir|f?truncate|unlink)(Sync)?)$/;

export function instrument(
  { path, text }: { readonly path: string; readonly text: string },
  { firstNumber, logPath }: { readonly firstNumber: number; readonly logPath: string },
): Instrumented {
  const { program, lineOf } = readSource(path, text);
  const lines = text.split("\n");
  const probes: Probe[] = [];
  const insertions: { readonly at: number; readonly text: string }[] = [];
  const insert = (at: number, inserted: string): void => void insertions.push({ at, text: inserted });
  const probe = (kind: Probe["kind"], { start }: Node): string => {
    const line = lineOf(start);
    probes.push({ kind, path, line, text: lines[line - 1]?.trim() ?? "" });
    return `globalThis.probe?.(${firstNumber + probes.length - 1})`;
  };
  walk(program, (node) => {
    if (node.type === "CallExpression" && effectName.test(nameOf(node.callee))) {
      // As an empty list of arguments it leaves `this` and optional chains alone.
      insert(node.arguments[0]?.start ?? node.end - 1, `...(${probe("effect", node)}, []), `);
    }
    const { type } = node;
    if (type !== "FunctionDeclaration" && type !== "FunctionExpression" && type !== "ArrowFunctionExpression") return;
    const { body } = node;
    if (body === null) return;
    if (body.type === "BlockStatement") return insert(body.start + 1, `${probe("function", node)};`);
    insert(body.start, `(${probe("function", node)}, `);
    insert(body.end, ")");
  });
  if (probes.length === 0) return { text, probes };
  insertions.sort((left, right) => left.at - right.at);
  const pieces = insertions.map((each, i) => text.slice(insertions[i - 1]?.at ?? 0, each.at) + each.text);
  return { text: prelude(logPath) + pieces.join("") + text.slice(insertions.at(-1)?.at), probes };
}

function nameOf(callee: Node): string {
  const last = callee.type === "MemberExpression" ? callee.property : callee;
  return last.type === "Identifier" || last.type === "PrivateIdentifier" ? last.name : "";
}

/** A process that cannot write the file, such as one of another user, runs without being recorded. */
function prelude(logPath: string): string {
  const append = `globalThis.process.getBuiltinModule("fs").appendFileSync(${JSON.stringify(logPath)}, n + "\\n")`;
  const record = `(n) => { if (seen[n]) return; seen[n] = 1; try { ${append}; } catch {} }`;
  return `// @ts-nocheck\nglobalThis.probe ??= ((seen) => ${record})(new Uint8Array(1 << 16));\n`;
}
