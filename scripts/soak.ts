/**
 * `npm run soak -- NAME [ARGS]`: runs the full count of a check that CI runs only a sample of. Each check is a module
 * `scripts/soak/NAME.ts` exporting `run(args)`.
 */
import { existsSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { report, type Totals } from "../harness/checks/checks.js";

export type SoakResult = Totals;

const here = dirname(fileURLToPath(import.meta.url));
const directory = join(here, "soak");

function names(): string[] {
  return readdirSync(directory)
    .filter((name) => name.endsWith(".js") && !name.endsWith(".test.js"))
    .map((name) => name.slice(0, -3))
    .sort();
}

async function main(argv: readonly string[]): Promise<number> {
  const [name, ...args] = argv;
  if (name === undefined || !existsSync(join(directory, `${name}.js`))) {
    console.error(`usage: npm run soak -- NAME [ARGS]\nnames: ${names().join(" ")}`);
    return 2;
  }
  const module = (await import(pathToFileURL(join(directory, `${name}.js`)).href)) as {
    run(args: string[]): Promise<SoakResult>;
  };
  return report(await module.run(args), name);
}

// A socket or a process that a check has left behind must not keep the run from ending.
const code = await main(process.argv.slice(2));
process.stdout.write("", () => process.exit(code));
