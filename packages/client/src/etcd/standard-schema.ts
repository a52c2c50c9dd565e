/** The interface that zod, Valibot, ArkType and other libraries share. Source: standardschema.dev, version 1. */

import { types } from "node:util";

/** The part of a Standard Schema that `json` uses. */
export interface StandardSchema<Input = unknown, Output = Input> {
  readonly "~standard": {
    readonly version: 1;
    readonly validate: (value: unknown) => Result<Output> | Promise<Result<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

type Result<Output> = { readonly value: Output; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** An error's message names this many issues. Its property `issues` has all. */
const namedIssuesMax = 5;

/** A schema may be a function too. */
export function isStandardSchema(value: unknown): value is StandardSchema {
  return typeof (value as Partial<StandardSchema> | null | undefined)?.["~standard"]?.validate === "function";
}

/** Returns the schema's output or throws. If the schema is asynchronous, it returns a promise. */
export function parse(schema: StandardSchema, value: unknown): unknown {
  const result = schema["~standard"].validate(value);
  // A promise of another realm, as under Jest, is no instance of Promise.
  if (!("then" in result)) return outputOf(result);
  const output = handled(result.then(outputOf));
  throwWhatZodHasCaught(schema, value);
  return output;
}

/** Whether the checks of a schema of zod have been synchronous for all values that it has accepted so far. */
const areSynchronous: WeakMap<StandardSchema, boolean> = new WeakMap();

/**
 * As `parse`, for a caller that can wait. zod's `validate` first tries an asynchronous check synchronously, and drops its
 * promise. If that rejects, the process ends, so one bad stored value would stop every program that reads it. zod's
 * asynchronous parser therefore finds out first whether a check throws. Its result is not used, because it can differ.
 *
 * That parser of zod 3 also runs the branches of a union that do not apply, so it would refuse valid values. Only zod 4 has
 * `_zod`. Source: zod.dev/library-authors.
 */
export function parseLater(schema: StandardSchema, value: unknown): unknown {
  if (!isZod(schema) || !("_zod" in schema) || schema.safeParseAsync === undefined) return parse(schema, value);
  const parseAndNote = (): unknown => {
    const output = parse(schema, value);
    areSynchronous.set(schema, areSynchronous.get(schema) !== false && !types.isPromise(output));
    return output;
  };
  if (areSynchronous.get(schema) === true) return parseAndNote();
  // That parser also refuses some synchronous schemas, such as zod/mini's records with transformed keys.
  const onThrown = (error: unknown): unknown =>
    /async schemas not supported/i.test(String(error)) ? parseAndNote() : Promise.reject(error);
  const copy = copyOf(value);
  return copy === undefined ? parseAndNote() : handled(schema.safeParseAsync(copy).then(parseAndNote, onThrown));
}

/** Undefined for a value that is nested too deeply for the stack. */
function copyOf(value: unknown): unknown {
  try {
    return structuredClone(value);
  } catch {
    return undefined;
  }
}

/** The public methods of zod's schemas that `json` uses. */
interface ZodSchema extends StandardSchema {
  safeParse?(value: unknown, options: { readonly jitless: boolean }): unknown;
  safeParseAsync?(value: unknown): Promise<unknown>;
}

function isZod(schema: StandardSchema): schema is ZodSchema {
  return "vendor" in schema["~standard"] && schema["~standard"].vendor === "zod";
}

/**
 * When a check of a synchronous schema throws, zod's `validate` returns a rejected promise, as if the schema were asynchronous.
 * Its `safeParse` throws the check's error instead, and has an error of its own for an asynchronous check.
 */
function throwWhatZodHasCaught(schema: StandardSchema, value: unknown): void {
  if (!isZod(schema)) return;
  try {
    // The compiled parser of an object fails with a TypeError when the transform of a field returns a promise.
    schema.safeParse?.(value, { jitless: true });
  } catch (error) {
    if (!/synchronous parse/i.test(String(error))) throw error;
  }
}

/** A promise that is never awaited, such as that of a change's previous value, must not end the process when it rejects. */
export function handled<T>(result: T): T {
  if (typeof (result as PromiseLike<unknown> | undefined)?.then === "function") Promise.resolve(result).catch(() => {});
  return result;
}

function outputOf(result: Result<unknown>): unknown {
  if (!result.issues) return result.value;
  const { issues } = result;
  throw Object.assign(new TypeError(Array.from(issues).slice(0, namedIssuesMax).map(describe).join("; ")), { issues });
}

function describe({ message, path = [] }: Issue): string {
  const keys = Array.from(path, (segment) => String(typeof segment === "object" ? segment.key : segment));
  return keys.length === 0 ? message : `${keys.join(".")}: ${message}`;
}
