/** Flags, variables, the configuration file, URLs and revocation lists: what operators write, and those they copy from. */

import { flagNames, flagTable, loadConfig, readConfigFile, revokedSerials } from "@etcd-ts/server/internal";
import { parseInitialCluster, parseUrl } from "@etcd-ts/store";
import { der, derInteger, derName, derTag, derTime, ecdsaWithSha512 } from "../../certificates/der.js";
import type { SeededRandom } from "../random-messages.js";
import { expectRefusal, type FuzzTarget } from "../target.js";

const texts: Readonly<Record<string, readonly string[]>> = {
  bool: ["true", "false", "1", "F"],
  duration: ["0", "1h30m", "1.5s", "-2ms", "100us"],
  int: ["0", "-1", "0x1F", "1_000", "9223372036854775807"],
  uint: ["0", "017", "0b11", "18446744073709551615"],
  uint32: ["0", "4294967295"],
  list: ["a,b,c", ""],
  set: ["b,a,b"],
  urls: ["http://127.0.0.1:2379", "https://[::1]:0,unix://localhost:1", "http://localhost:2380"],
  origins: ["*", "http://example.com:80"],
  gates: ["CompactHashCheck=true,InitialCorruptCheck=false"],
  string: ["", "m1", "m1=http://127.0.0.1:2380", "/tmp/x"],
  ignored: [""],
};

const separator = "\0";
/** The YAML library takes 25 µs for an error, and may find one at each character; only operators write this file. */
const fileCharactersMax = 1000;

/** A flag and a value of its kind. */
function drawFlag(random: SeededRandom): readonly [name: (typeof flagNames)[number], text: string] {
  const name = random.pick(flagNames);
  const { kind, choices = [] } = flagTable[name];
  return [name, random.pick(texts[kind] ?? choices)];
}

/** The command line, one argument a line; behind a zero the variables, behind another the file. */
export const flags: FuzzTarget = {
  sample(random) {
    const argv = Array.from({ length: random.below(5) }, () => `--${drawFlag(random).join("=")}`);
    const environment = Array.from({ length: random.below(3) }, () => {
      const [name, text] = drawFlag(random);
      return `ETCD_${name.toUpperCase().replaceAll("-", "_")}=${text}`;
    });
    const file = Array.from({ length: random.below(5) }, () => {
      const [name, text] = drawFlag(random);
      return `${flagTable[name].file.replace(".", ": {")}: ${text}${flagTable[name].file.includes(".") ? "}" : ""}`;
    });
    if (random.chance(3)) argv.push("--config-file=x");
    return Buffer.from([argv, environment, file].map((lines) => lines.join("\n")).join(separator));
  },
  decode(input) {
    const [argv = "", variables = "", ...file] = Buffer.from(input).toString().split(separator);
    loadConfig({
      argv: argv.split("\n").filter((argument) => argument !== ""),
      environment: Object.fromEntries(variables.split("\n").map((line) => line.split(/=(.*)/s, 2))),
      host: { defaultHost: undefined },
      readFile: (_path, notes) => readConfigFile(file.join(separator).slice(0, fileCharactersMax), notes),
      version: "",
    });
  },
};

export const urls: FuzzTarget = {
  sample: (random) =>
    Buffer.from(
      Array.from({ length: 1 + random.below(3) }, (_, i) => `m${i}=${random.pick(texts["urls"] ?? [])}`).join(),
    ),
  decode(input) {
    const text = Buffer.from(input).toString();
    parseInitialCluster(text);
    parseUrl(text);
    for (const part of text.split(/[=,]/)) parseUrl(part);
  },
};

export const revocationList: FuzzTarget = {
  sample(random) {
    const time = derTime(random.below(2 ** 31) * 1000);
    const entries = Array.from({ length: random.below(5) }, () =>
      der(derTag.sequence, derInteger(random.bytes(16)), time),
    );
    const issuer = derName({ commonName: "ca" });
    const list = der(derTag.sequence, ...entries);
    const body = der(derTag.sequence, derInteger(Uint8Array.of(1)), ecdsaWithSha512, issuer, time, time, list);
    return der(derTag.sequence, body, ecdsaWithSha512, der(derTag.bitString, random.bytes(64)));
  },
  decode(input) {
    expectRefusal(
      (error) => error instanceof RangeError,
      () => revokedSerials(input),
    );
  },
};
