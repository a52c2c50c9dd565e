/** Makes the API reports of a built checkout from its declaration files. */

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isExportSpecifier, isParameterDeclaration } from "typescript/ast/is";
import {
  API,
  type Checker,
  type Signature as CompilerSignature,
  type Symbol as CompilerSymbol,
  ModuleKind,
  ScriptTarget,
  SymbolFlags,
  type Type,
  TypeFlags,
} from "typescript/sync";
import type { Report, Shape, Signature, Structure } from "./report.js";
import { supportedEntryPoints, unpromisedSubpath } from "./surface.js";

interface Manifest {
  readonly private?: boolean;
  readonly exports?: Readonly<Record<string, { readonly types?: string }>>;
}

/** The reports of the published packages, by the name of their directory. */
export interface Reports {
  /** Everything, to be compared with what releases promised. */
  readonly exported: ReadonlyMap<string, Report>;
  /** What a new release promises: the supported entry points, without what is `@deprecated` or `@internal`. */
  readonly promised: ReadonlyMap<string, Report>;
}

export function readPackages(checkout: string): Reports {
  const packages = new Map(readdirSync(join(checkout, "packages")).map((name) => [name, entryPoints(checkout, name)]));
  const api = new API({ cwd: checkout });
  try {
    const program = api.createProgram(
      [...packages.values()].flatMap((entries) => [...entries.values()]),
      {
        strict: true,
        module: ModuleKind.NodeNext,
        target: ScriptTarget.ES2023,
        lib: ["lib.es2023.d.ts"],
        types: ["node"],
        typeRoots: [join(checkout, "node_modules/@types")],
      },
    );
    const { checker } = program.getProject();
    const read = (isWanted: (entry: string) => boolean, isKept: SymbolFilter): ReadonlyMap<string, Report> => {
      const reports = new Map<string, Report>();
      for (const [name, entries] of packages) {
        const reader = new ReportReader(checker, isKept);
        for (const [entry, file] of entries) {
          if (!isWanted(entry)) continue;
          const module = checker.getSymbolOfSourceFile(file);
          if (module === undefined) throw new Error(`${file} is missing: run npm run build in ${checkout}`);
          reader.addModule(entry, module);
          reports.set(name, { exports: reader.exports, types: reader.types });
        }
      }
      return reports;
    };
    const all = (): boolean => true;
    const isPromised: SymbolFilter = (symbol) =>
      !symbol.getJsDocTags(checker).some(({ name }) => name === "deprecated" || name === "internal");
    return { exported: read(all, all), promised: read((entry) => supportedEntryPoints.includes(entry), isPromised) };
  } finally {
    api.close();
  }
}

/** Maps the name by which programs import an entry point to its declaration file. */
function entryPoints(checkout: string, name: string): ReadonlyMap<string, string> {
  const directory = join(checkout, "packages", name);
  const path = join(directory, "package.json");
  const manifest = (existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : {}) as Manifest;
  const entries = new Map<string, string>();
  for (const [subpath, { types }] of Object.entries(manifest.private ? {} : (manifest.exports ?? {}))) {
    if (types !== undefined && !unpromisedSubpath.test(subpath))
      entries.set(name + subpath.slice(1), join(directory, types));
  }
  return entries;
}

type SymbolFilter = (symbol: CompilerSymbol) => boolean;

class ReportReader {
  readonly exports: Record<string, Shape> = {};
  readonly types: Record<string, Shape> = {};
  readonly #checker: Checker;
  readonly #isKept: SymbolFilter;
  /** By the compiler's type id. */
  readonly #shapes = new Map<number, Shape>();
  /** Anonymous types that are being read. One that contains itself gets a name. */
  readonly #open = new Map<number, string | undefined>();

  constructor(checker: Checker, isKept: SymbolFilter) {
    this.#isKept = isKept;
    this.#checker = checker;
  }

  addModule(entry: string, module: CompilerSymbol): void {
    const checker = this.#checker;
    for (const exported of checker.getExportsOfModule(module).filter(this.#isKept)) {
      const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
      if (symbol.flags & SymbolFlags.Type) {
        this.exports[`${entry} type ${exported.name}`] = this.#shape(checker.getDeclaredTypeOfSymbol(symbol));
      }
      if (symbol.flags & SymbolFlags.Value && !isTypeOnly(exported)) {
        this.exports[`${entry} value ${exported.name}`] = this.#shape(checker.getTypeOfSymbol(symbol));
      }
    }
  }

  #shape(type: Type): Shape {
    const known = this.#shapes.get(type.id);
    if (known !== undefined) return known;
    if (this.#open.has(type.id)) {
      const name = this.#open.get(type.id) ?? this.#reserve("Recursive");
      this.#open.set(type.id, name);
      return `#${name}`;
    }
    const ownName = this.#ownName(type);
    this.#open.set(type.id, ownName === undefined ? undefined : this.#reserve(ownName));
    const described = this.#describe(type);
    const name = this.#open.get(type.id);
    this.#open.delete(type.id);
    if (name !== undefined) this.types[name] = described;
    const shape = name === undefined ? described : `#${name}`;
    this.#shapes.set(type.id, shape);
    return shape;
  }

  /** The name of a class, interface or alias that our packages declare. */
  #ownName(type: Type): string | undefined {
    const symbol = type.isClassOrInterface() ? type.getSymbol() : type.getAliasSymbol();
    return symbol !== undefined && isOurs(symbol) ? symbol.name : undefined;
  }

  #reserve(name: string): string {
    let unique = name;
    for (let count = 2; Object.hasOwn(this.types, unique); count++) unique = `${name}~${count}`;
    this.types[unique] = "*";
    return unique;
  }

  #describe(type: Type): Shape {
    const checker = this.#checker;
    if (type.flags & (TypeFlags.Any | TypeFlags.Unknown | TypeFlags.Instantiable)) return "*";
    if (type.flags & TypeFlags.Boolean) return "boolean";
    if (type.isUnionType()) return { union: type.getTypes().map((each) => this.#shape(each)) };
    if (type.isIntersectionType()) {
      const primitive = type.getTypes().find((each) => each.flags & TypeFlags.Primitive);
      return primitive === undefined ? this.#structure(type) : this.#shape(primitive);
    }
    if (!type.isObjectType()) return checker.typeToString(type);
    const symbol = type.getSymbol();
    if (type.isTypeReference() && type.getTarget().id !== type.id) {
      const target = type.isTupleType() ? "tuple" : (this.#shape(type.getTarget()) as string);
      if (target !== "Uint8Array" && target !== "Buffer") {
        return { generic: target, of: checker.getTypeArguments(type).map((each) => this.#shape(each)) };
      }
      return target;
    }
    if (type.isTupleType()) return { generic: "tuple", of: [] };
    if (type.isClassOrInterface() && symbol !== undefined && !isOurs(symbol)) return symbol.name;
    return this.#structure(type);
  }

  #structure(type: Type): Structure {
    const members: Record<string, Shape> = {};
    const isClass = type.isClassOrInterface() && ((type.getSymbol()?.flags ?? 0) & SymbolFlags.Class) !== 0;
    for (const property of type.getProperties()) {
      if (/^((__)?#|prototype$)/.test(property.name)) continue;
      // Members that are inherited from a library's type, such as Error, are that library's promise.
      if ((property.declarations.length === 0 || isOurs(property)) && this.#isKept(property)) {
        const name = property.name.replace(/^__@(\w+)@\d+$/, "[Symbol.$1]");
        const mark = property.flags & SymbolFlags.Optional ? "?" : "";
        members[name + mark] = this.#shape(this.#checker.getTypeOfSymbol(property));
      }
    }
    const calls = type.getCallSignatures().map((each) => this.#signature(each));
    const constructs = type.getConstructSignatures().map((each) => this.#signature(each));
    const values = type.getStringIndexType();
    const bases = ((type.isIntersectionType() ? type.getTypes() : type.getBaseTypes()) ?? [])
      .map((each) => each.getSymbol())
      .flatMap((symbol) => (symbol === undefined || isOurs(symbol) ? [] : [symbol.name]));
    return {
      ...(bases.length > 0 && { bases }),
      ...(Object.keys(members).length > 0 && { members }),
      ...(calls.length > 0 && { calls }),
      ...(constructs.length > 0 && { constructs }),
      ...(values !== undefined && { values: this.#shape(values) }),
      ...(isClass && { isClass: true }),
    };
  }

  #signature(signature: CompilerSignature): Signature {
    const takes: Record<string, Shape> = {};
    for (const parameter of signature.getParameters()) {
      const node = parameter.valueDeclaration?.resolve();
      const declared = node !== undefined && isParameterDeclaration(node) ? node : undefined;
      const name = `${declared?.dotDotDotToken ? "..." : ""}${parameter.name}${declared?.questionToken ? "?" : ""}`;
      takes[name] = this.#shape(this.#checker.getTypeOfSymbol(parameter));
    }
    return { takes, returns: this.#shape(signature.getReturnType()) };
  }
}

function isOurs(symbol: CompilerSymbol): boolean {
  return symbol.declarations.some(({ path }) => /\/packages\/[\w-]+\/dist\//.test(String(path)));
}

/** A class that is exported with `export type` has no constructor that programs could call. */
function isTypeOnly(exported: CompilerSymbol): boolean {
  const node = exported.declarations[0]?.resolve();
  if (node === undefined || !isExportSpecifier(node)) return false;
  return node.isTypeOnly || node.parent.parent.getText().startsWith("export type");
}
