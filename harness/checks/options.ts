import { parseArgs } from "node:util";

type Value = boolean | number | string;
type Options<Defaults> = {
  readonly [Name in keyof Defaults]: Defaults[Name] extends boolean ? boolean : Defaults[Name];
};

/** Reads `--NAME` for each default, as a value of the default's type. Throws at any other word, and at a negative number. */
export function readOptions<Defaults extends Record<string, Value>>(
  args: readonly string[],
  defaults: Defaults,
): Options<Defaults> {
  const typeOf = (value: Value): "boolean" | "string" => (typeof value === "boolean" ? "boolean" : "string");
  const options = Object.fromEntries(Object.entries(defaults).map(([name, value]) => [name, { type: typeOf(value) }]));
  const given = Object.entries(parseArgs({ args: [...args], options }).values).map(([name, value]) => {
    if (typeof defaults[name] !== "number") return [name, value];
    if (value === "" || !(Number(value) >= 0)) throw new Error(`--${name} needs a number of at least 0`);
    return [name, Number(value)];
  });
  return { ...defaults, ...Object.fromEntries(given) };
}
