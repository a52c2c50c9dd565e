/** What one TypeScript file imports, exports wholesale and uses of the global scope, by its syntax tree. */

import { findLongFunctions, type LongFunction } from "./long-functions.js";
import { type Node, type Place, readSource, walk } from "./syntax.js";

export interface Use {
  readonly line: number;
  readonly name: string;
}

export interface Import extends Use {
  /** Nothing of it is left when the file is compiled. */
  readonly typeOnly: boolean;
  /** The file is only named in a URL, to be run in another thread or process. */
  readonly isUrl: boolean;
}

export interface ModuleFacts {
  /** Module specifiers of imports, re-exports, `import()`, `new URL("./x.js", import.meta.url)`. */
  readonly imports: readonly Import[];
  /** `export * from`. */
  readonly wholesaleExports: readonly Use[];
  /**
   * Names used as values or types that the file does not declare. A name declared anywhere in the file counts as
   * declared everywhere in it.
   */
  readonly globals: readonly Use[];
  /** `a.b` where `a` is not declared in the file. */
  readonly members: readonly Use[];
  /** `b` of every `x.b(…)`. */
  readonly methods: readonly Use[];
  /** `new Date()` and `Date()` without arguments, `async` and `await`. */
  readonly impurities: readonly Use[];
  readonly longFunctions: readonly LongFunction[];
}

interface Collected {
  imports: Import[];
  wholesaleExports: Use[];
  globals: Use[];
  members: Use[];
  methods: Use[];
  impurities: Use[];
}

export function readModule(path: string, text: string): ModuleFacts {
  const source = readSource(path, text);
  const declared = collectDeclared(source.program);
  const facts: Collected = { imports: [], wholesaleExports: [], globals: [], members: [], methods: [], impurities: [] };
  const use = (node: Node, name: string): Use => ({ line: source.lineOf(node.start), name });
  walk(source.program, (node, place) => {
    collectImports(node);
    collectUses(node, place);
  });
  return { ...facts, longFunctions: findLongFunctions(source) };

  function collectImports(node: Node): void {
    const specifier = moduleSpecifier(node, text);
    if (specifier !== undefined) {
      facts.imports.push({ ...use(node, specifier), typeOnly: isTypeOnly(node), isUrl: node.type === "NewExpression" });
    }
    if (node.type === "ExportAllDeclaration" && node.exported === null) {
      facts.wholesaleExports.push(use(node, specifier ?? ""));
    }
  }

  function collectUses(node: Node, place: Place): void {
    if (node.type === "Identifier" && isReference(place) && !declared.has(node.name)) {
      facts.globals.push(use(node, node.name));
    }
    if (node.type === "MemberExpression" && !node.computed) {
      const { object, property } = node;
      const name = property.type === "PrivateIdentifier" ? `#${property.name}` : property.name;
      if (object.type === "Identifier" && !declared.has(object.name)) {
        facts.members.push(use(node, `${object.name}.${name}`));
      }
      facts.methods.push(use(property, name));
    }
    if ((node.type === "NewExpression" || node.type === "CallExpression") && isBareDate(node)) {
      facts.impurities.push(use(node, "the current date"));
    }
    if ("async" in node && node.async) facts.impurities.push(use(node, "async"));
    if (node.type === "AwaitExpression" || (node.type === "ForOfStatement" && node.await)) {
      facts.impurities.push(use(node, "await"));
    }
  }
}

function moduleSpecifier(node: Node, text: string): string | undefined {
  switch (node.type) {
    case "ImportDeclaration":
    case "ExportNamedDeclaration":
    case "ExportAllDeclaration":
    case "ImportExpression":
    case "TSImportType":
      return literalText(node.source);
    case "NewExpression": {
      // Workers are started this way; the path is an import like any other.
      if (node.callee.type !== "Identifier" || node.callee.name !== "URL") return undefined;
      const [path, base] = node.arguments;
      const isBeside = base !== undefined && text.slice(base.start, base.end) === "import.meta.url";
      const file = isBeside ? literalText(path) : undefined;
      if (!file?.endsWith(".js")) return undefined;
      return file.startsWith(".") ? file : `./${file}`;
    }
    default:
      return undefined;
  }
}

function isTypeOnly(node: Node): boolean {
  if (node.type === "TSImportType") return true;
  if (node.type === "ExportNamedDeclaration" || node.type === "ExportAllDeclaration") return node.exportKind === "type";
  if (node.type !== "ImportDeclaration") return false;
  const { importKind, specifiers } = node;
  const isType = (each: (typeof specifiers)[number]): boolean =>
    each.type === "ImportSpecifier" && each.importKind === "type";
  return importKind === "type" || (specifiers.length > 0 && specifiers.every(isType));
}

function literalText(node: Node | null | undefined): string | undefined {
  if (node?.type === "Literal" && typeof node.value === "string") return node.value;
  if (node?.type !== "TemplateLiteral" || node.expressions.length > 0) return undefined;
  return node.quasis[0]?.value.cooked ?? undefined;
}

function isBareDate(node: Extract<Node, { type: "NewExpression" | "CallExpression" }>): boolean {
  const isDate = node.callee.type === "Identifier" && node.callee.name === "Date";
  return isDate && (node.type === "CallExpression" || node.arguments.length === 0);
}

/** As which property of its parent a node declares names. */
const declaring = new Set(["id", "local", "params", "param", "parameters"]);
const declaringTypes = new Set(["TSTypeParameter.name", "TSMappedType.key"]);

function collectDeclared(program: Node): ReadonlySet<string> {
  const declared = new Set<string>();
  walk(program, (node, { parent, key }) => {
    if (parent?.type === "ExportSpecifier") return;
    if (declaring.has(key) || declaringTypes.has(`${parent?.type}.${key}`))
      for (const name of namesOf(node)) declared.add(name);
  });
  return declared;
}

/** The names that a pattern declares. */
function namesOf(pattern: Node | null): readonly string[] {
  switch (pattern?.type) {
    case "Identifier":
      return [pattern.name];
    case "Property":
      return namesOf(pattern.value);
    case "AssignmentPattern":
      return namesOf(pattern.left);
    case "RestElement":
      return namesOf(pattern.argument);
    case "ObjectPattern":
      return pattern.properties.flatMap(namesOf);
    case "ArrayPattern":
      return pattern.elements.flatMap(namesOf);
    default:
      return [];
  }
}

/** False where an identifier is only the name of a property, a label or a declaration. */
function isReference({ parent, key }: Place): boolean {
  if (parent === undefined) return false;
  switch (parent.type) {
    case "ExportAllDeclaration":
    case "ExportSpecifier":
    case "ImportSpecifier":
    case "MetaProperty":
      return false;
    case "MemberExpression":
      return key === "object" || parent.computed;
    case "TSQualifiedName":
      return key === "left";
    default:
      if (key === "key") return "computed" in parent && parent.computed;
      return key !== "id" && key !== "label";
  }
}
