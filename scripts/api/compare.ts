/**
 * Finds what a program written against one API report would miss in another.
 *
 * Values flow in two directions. What the library gives (exports, results, arguments of callbacks) may gain members and
 * must lose none. What a program gives (arguments, results of callbacks) may gain only optional members. More literals
 * in a union that the library gives, such as a new error reason, are no break.
 */

import type { Generic, Report, Shape, Signature, Structure } from "./report.js";

type Giver = "library" | "program";
type Resolved = string | Generic | Structure;

/** One line for each break. A line starts at the nearest named type, so a type is reported once however it is reached. */
export function compareReports(released: Report, current: Report): readonly string[] {
  const comparison = new Comparison(released, current);
  const breaks = Object.entries(released.exports).flatMap(([name, shape]) => {
    const now = current.exports[name];
    return now === undefined ? [`${name}: is gone`] : comparison.compare(shape, now, "library", name);
  });
  return [...new Set(breaks)].filter((line) => !comparison.isNewDefault(line)).sort();
}

class Comparison {
  readonly #released: Report;
  readonly #current: Report;
  readonly #compared = new Map<string, readonly string[]>();
  /** Types of the release that programs give to the library. */
  readonly #inputs = new Set<Structure>();
  /** The type that each line about a member that became optional is about. */
  readonly #madeOptional = new Map<string, Structure>();

  constructor(released: Report, current: Report) {
    this.#released = released;
    this.#current = current;
  }

  /** A member of an input may become optional. Valid once all exports are compared. */
  isNewDefault(line: string): boolean {
    const type = this.#madeOptional.get(line);
    return type !== undefined && this.#inputs.has(type);
  }

  compare(before: Shape, now: Shape, giver: Giver, path: string): readonly string[] {
    const isReplaced = typeof now === "string" && !isReference(now);
    if (!isReference(before) || isReplaced) return this.#unions(before, now, giver, path);
    const key = JSON.stringify([before, now, giver]);
    if (!this.#compared.has(key)) {
      // A type that contains itself is taken to be compatible while it is being compared.
      this.#compared.set(key, []);
      this.#compared.set(key, [...new Set(this.#unions(before, now, giver, before.replace(/^#|~\d+$/g, "")))]);
    }
    return this.#compared.get(key) ?? [];
  }

  #unions(before: Shape, now: Shape, giver: Giver, path: string): readonly string[] {
    const olds = variants(this.#released, before);
    const news = variants(this.#current, now);
    if (olds.includes("*") || news.includes("*")) return [];
    const breaks: string[] = [];
    if (giver === "library" && !olds.includes("void")) {
      for (const added of news.filter((each) => isPrimitive(each) && !olds.some((old) => isSameKind(old, each)))) {
        breaks.push(`${path}: may now be ${added}`);
      }
    }
    if (giver === "program" && news.includes("void")) return [];
    for (const old of olds) {
      if (giver === "library" && isPrimitive(old) && (olds.length > 1 || old === "void")) continue;
      const trials = news
        .filter((each) => this.#corresponds(old, each, giver))
        .map((each) =>
          olds.length > 1 && isReference(old)
            ? this.compare(old, each, giver, path)
            : this.#single(resolve(this.#released, old), resolve(this.#current, each), giver, path),
        );
      const best = trials.sort((a, b) => a.length - b.length)[0];
      breaks.push(...(best ?? [`${path}: ${giver === "library" ? "is no longer" : "no longer takes"} ${nameOf(old)}`]));
    }
    return breaks;
  }

  /** Whether two variants are of one kind, so that their parts can be compared. */
  #corresponds(before: Shape, now: Shape, giver: Giver): boolean {
    const old = resolve(this.#released, before);
    const next = resolve(this.#current, now);
    if (typeof old === "string" || typeof next === "string") {
      if (typeof old !== "string") return false;
      if (typeof next !== "string") return !("generic" in next) && extendsLibraryType(next, old, giver);
      return old === next || (giver === "library" ? baseOf(old) === baseOf(next) : baseOf(old) === next);
    }
    if ("generic" in old || "generic" in next) {
      if (!("generic" in old) || !("generic" in next)) return isReference(genericOf(old) ?? genericOf(next) ?? "");
      if (old.generic === next.generic || (isReference(old.generic) && isReference(next.generic))) return true;
      return giver === "library"
        ? old.generic === `Readonly${next.generic}`
        : next.generic === `Readonly${old.generic}`;
    }
    const [oldKind, nextKind] = [old.members?.["kind"], next.members?.["kind"]];
    return !(isLiteral(oldKind) && isLiteral(nextKind)) || oldKind === nextKind;
  }

  #single(old: Resolved, next: Resolved, giver: Giver, path: string): readonly string[] {
    if (typeof old === "string" || typeof next === "string") return [];
    if (!("generic" in old) && !("generic" in next)) return this.#structures(old, next, giver, path);
    const breaks = [...this.compare(genericOf(old) ?? old, genericOf(next) ?? next, giver, path)];
    if (!("generic" in old) || !("generic" in next)) return breaks;
    const parts = old.of.flatMap((each, at) => this.compare(each, next.of[at] ?? "*", giver, `${path}<${at}>`));
    return isReference(old.generic) ? [...breaks, ...parts] : parts;
  }

  #structures(old: Structure, next: Structure, giver: Giver, path: string): readonly string[] {
    if (giver === "program" && old.isClass) return [];
    if (giver === "program") this.#inputs.add(old);
    const breaks: string[] = [];
    const [before, now] = [old.members ?? {}, next.members ?? {}];
    if (giver === "program" && next.isClass) breaks.push(`${path}: can no longer be implemented`);
    for (const [key, shape] of Object.entries(before)) {
      const name = key.replace(/\?$/, "");
      const member = now[name] ?? now[`${name}?`] ?? next.values;
      const place = `${path}.${name}`;
      if (member === undefined) breaks.push(`${place}: is gone`);
      else if (giver === "library" && key === name && now[`${name}?`] !== undefined) {
        this.#madeOptional.set(`${place}: is now optional`, old);
        breaks.push(`${place}: is now optional`, ...this.compare(shape, withoutUndefined(member), giver, place));
      } else breaks.push(...this.compare(shape, member, giver, place));
    }
    for (const name of giver === "program" ? Object.keys(now) : []) {
      if (!name.endsWith("?") && before[name] === undefined) breaks.push(`${path}.${name}: is now required`);
    }
    if (old.values !== undefined) breaks.push(...this.compare(old.values, next.values ?? "never", giver, `${path}[]`));
    for (const kind of ["calls", "constructs"] as const) {
      for (const signature of old[kind] ?? []) {
        const trials = (next[kind] ?? []).map((each) => this.#signatures(signature, each, giver, path));
        breaks.push(...(trials.sort((a, b) => a.length - b.length)[0] ?? [`${path}: can no longer be called`]));
      }
    }
    return breaks;
  }

  #signatures(old: Signature, next: Signature, giver: Giver, path: string): readonly string[] {
    const caller = giver === "library" ? "program" : "library";
    const parameters = Object.values(next.takes);
    const breaks = Object.entries(old.takes).flatMap(([name, shape], at) => {
      const place = `${path}(${name.replace(/\?$/, "")})`;
      const now = parameters[at];
      return now === undefined ? [`${place}: is gone`] : this.compare(shape, now, caller, place);
    });
    if (giver === "library" && requiredCount(next) > requiredCount(old)) {
      breaks.push(`${path}: needs ${requiredCount(next)} arguments, needed ${requiredCount(old)}`);
    }
    return [...breaks, ...this.compare(old.returns, next.returns, giver, `${path}()`)];
  }
}

function isReference(shape: Shape): shape is `#${string}` {
  return typeof shape === "string" && shape.startsWith("#");
}

/** The members of a union, or the shape alone. References to other types than unions are kept for their names. */
function variants(report: Report, shape: Shape): readonly Shape[] {
  const target = isReference(shape) ? (report.types[shape.slice(1)] ?? "*") : shape;
  if (target === "boolean") return ["false", "true"];
  if (typeof target === "string") return [target];
  return "union" in target ? target.union.flatMap((each) => variants(report, each)) : [shape];
}

/** What one of `variants` stands for. */
function resolve(report: Report, variant: Shape): Resolved {
  return (isReference(variant) ? report.types[variant.slice(1)] : variant) as Resolved;
}

/** Whether one of our types can stand where a library's type stood. */
function extendsLibraryType({ bases = [], members = {} }: Structure, name: string, giver: Giver): boolean {
  return bases.includes(name) && (giver === "library" || Object.keys(members).every((key) => key.endsWith("?")));
}

function withoutUndefined(shape: Shape): Shape {
  if (typeof shape === "string" || !("union" in shape)) return shape;
  return { union: shape.union.filter((each) => each !== "undefined") };
}

function genericOf(shape: Generic | Structure): string | undefined {
  return "generic" in shape ? shape.generic : undefined;
}

function isLiteral(shape: Shape | undefined): boolean {
  return typeof shape === "string" && baseOf(shape) !== shape;
}

function isPrimitive(shape: Shape): boolean {
  return typeof shape === "string" && /^(string|number|bigint|boolean|undefined|null|void)$/.test(baseOf(shape));
}

function isSameKind(a: Shape, b: Shape): boolean {
  return typeof a === "string" && typeof b === "string" && baseOf(a) === baseOf(b);
}

/** The primitive that a literal belongs to; any other name as it is. */
function baseOf(name: string): string {
  if (name.startsWith('"')) return "string";
  if (/^-?\d/.test(name)) return name.endsWith("n") ? "bigint" : "number";
  return name === "true" || name === "false" ? "boolean" : name;
}

function requiredCount({ takes }: Signature): number {
  return Object.keys(takes).filter((name) => !name.endsWith("?") && !name.startsWith("...")).length;
}

function nameOf(shape: Shape): string {
  if (typeof shape === "string") return shape.replace(/^#|~\d+$/g, "");
  return "generic" in shape ? nameOf(shape.generic) : "an object";
}
