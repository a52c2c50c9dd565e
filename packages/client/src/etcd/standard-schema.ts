/** The interface that zod, Valibot, ArkType and other libraries share. Source: standardschema.dev, version 1. */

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

/** Returns the schema's output or throws, or returns a promise that does so. */
export function parse(schema: StandardSchema, value: unknown): unknown {
  return isZod(schema) ? parseWithZod(schema, value) : validate(schema, value);
}

function validate(schema: StandardSchema, value: unknown): unknown {
  const result = schema["~standard"].validate(value);
  // A promise of another realm, as under Jest, is no instance of Promise.
  return "then" in result ? result.then(outputOf) : outputOf(result);
}

/** The public method of zod's schemas that `json` uses. */
interface ZodSchema extends StandardSchema {
  safeParseAsync(value: unknown): Promise<{ readonly data?: unknown; readonly error?: { readonly issues: Issue[] } }>;
}

function isZod(schema: StandardSchema): schema is ZodSchema {
  return "vendor" in schema["~standard"] && schema["~standard"].vendor === "zod" && "safeParseAsync" in schema;
}

/** zod's `validate` first tries an asynchronous check synchronously, and drops its promise. If that rejects, the process ends. */
async function parseWithZod(schema: ZodSchema, value: unknown): Promise<unknown> {
  let result: Awaited<ReturnType<ZodSchema["safeParseAsync"]>>;
  try {
    result = await schema.safeParseAsync(value);
  } catch (error) {
    // This parser refuses some synchronous schemas, such as records with transformed keys.
    if (/async schemas not supported/i.test(String(error))) return validate(schema, value);
    throw error;
  }
  return outputOf(result.error ?? { value: result.data });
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
