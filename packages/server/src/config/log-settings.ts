/** Where the log goes, and how. Source: etcd server/embed/config_logging.go. */

import { InvalidConfig } from "./invalid-config.js";

/** A limit of 0 means none. */
export interface LogRotation {
  readonly megabytesMax: number;
  readonly daysMax: number;
  readonly backupsMax: number;
  /** Names of old files carry local time, not UTC. */
  readonly localTime: boolean;
  readonly compress: boolean;
}

/** `stderr`, `stdout`, `journal`, or the path of a file. */
export type LogOutput = string;

const journal = "systemd/journal";
const streams: ReadonlySet<string> = new Set(["default", "stderr", "stdout"]);
const megabytesDefault = 100;

export function buildLogOutputs(outputs: readonly string[]): readonly LogOutput[] {
  if (outputs.length === 0) return ["stderr"];
  if (outputs.includes("")) throw new InvalidConfig("--log-outputs must not be empty");
  if (outputs.length > 1 && outputs.includes("default")) {
    throw new InvalidConfig('multi logoutput for "default" is not supported yet');
  }
  if (outputs.length > 1 && outputs.includes(journal)) {
    throw new InvalidConfig(
      `running with systemd/journal but other '--log-outputs' values (${JSON.stringify(outputs)}) are configured with 'default'; override 'default' value with something else`,
    );
  }
  return [...new Set(outputs.map(buildLogOutput))];
}

function buildLogOutput(output: string): LogOutput {
  if (output === "default") return "stderr";
  if (output === journal) return "journal";
  return /^file:\//i.test(output) ? pathOfUrl(output) : output;
}

/** Source: go.uber.org/zap/sink.go newFileSinkFromURL. */
function pathOfUrl(url: string): string {
  const [, path] = /^file:(?:\/\/(?:localhost)?|(?!\/\/))(\/[^?#]*)$/i.exec(url) ?? [];
  const fault = `--log-outputs ${JSON.stringify(url)}`;
  if (path === undefined) throw new InvalidConfig(`${fault} must be file:///PATH, without a host, query or fragment`);
  try {
    return decodeURIComponent(path);
  } catch {
    throw new InvalidConfig(`${fault} has an invalid URL escape`);
  }
}

export function buildLogRotation(outputs: readonly string[], json: string): LogRotation {
  const files = outputs.filter((output) => !streams.has(output));
  if (files.length > 1 || (files.length === 0 && outputs.length <= 1)) {
    throw new InvalidConfig("--log-outputs requires a single file path when --log-rotate-config-json is defined");
  }
  const fields = parseRotation(json);
  const number = (name: string): number => {
    const value = fields[name] ?? 0;
    if (typeof value === "number" && Number.isInteger(value)) return value;
    throw new InvalidConfig(`invalid log rotation config: ${name} must be an integer`);
  };
  const boolean = (name: string): boolean => {
    const value = fields[name] ?? false;
    if (typeof value === "boolean") return value;
    throw new InvalidConfig(`invalid log rotation config: ${name} must be true or false`);
  };
  return {
    megabytesMax: Math.max(0, number("maxsize")) || megabytesDefault,
    daysMax: number("maxage"),
    backupsMax: number("maxbackups"),
    localTime: boolean("localtime"),
    compress: boolean("compress"),
  };
}

function parseRotation(json: string): Readonly<Record<string, unknown>> {
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch (error) {
    throw new InvalidConfig(`improperly formatted log rotation config: ${(error as Error).message}`);
  }
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw new InvalidConfig("invalid log rotation config: it must be an object");
  }
  // Go matches the names of JSON fields without regard to case.
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name.toLowerCase(), field]));
}
