/**
 * How a session of etcdctl is written down for the comparison. `$NAME` in an argument stands for what an earlier step
 * captured, or for `$DIRECTORY`, `$ENDPOINT` and `$PORT` of the server.
 */

export interface Step {
  readonly args: readonly string[];
  /** Default: etcdctl. */
  readonly tool?: "etcdutl";
  readonly stdin?: string;
  /** Brings the server to a state, by ways that differ: not compared. */
  readonly isSetUp?: true;
  /** Repeated until it prints this: the server gets there by itself. */
  readonly settled?: RegExp;
  /** The first group is kept under `name` for later steps. */
  readonly capture?: { readonly name: string; readonly pattern: RegExp };
  /** The command does not end by itself: while it runs the `during` steps are made, then it is interrupted. */
  readonly until?: { readonly output: RegExp; readonly during?: readonly (readonly string[])[] };
  /** Some etcdctl releases wait for ever here; to hang on both sides is equal too. */
  readonly mayHang?: true;
  /** Arguments for the stock etcdctl. A command that hangs is killed only after that etcdctl prints something. */
  readonly killedAfter?: string;
  /** How to read standard output before comparing. */
  readonly output?:
    | "text"
    | "protobuf"
    | "ignored"
    /** What help says before the usage is the tool's own. */
    | "usage";
  /** Numbers in the output are raft's or sizes and say nothing. */
  readonly numbers?: "ignored";
  /** Our tools do otherwise, as docs/reference/differences.md says. */
  readonly differs?: true;
  readonly environment?: Readonly<Record<string, string>>;
}

export interface Part {
  readonly name: string;
  /** Further flags of the servers. */
  readonly flags?: readonly string[];
  /** Says nothing of servers: compared only where the tools differ. */
  readonly ofTools?: true;
  /** The servers ask clients for certificates: `$CA`, `$CERT`, `$KEY`, and `$OTHER…` of somebody else. */
  readonly hasTls?: true;
  /** Takes minutes: runs only when it is named. */
  readonly isLong?: true;
  readonly steps: readonly Step[];
}

/** A step from a command line without blanks in its words. */
export function step(line: string, more: Omit<Step, "args"> = {}): Step {
  return { args: line.split(" "), ...more };
}

export const formats: readonly string[] = ["simple", "json", "fields", "table"];

/** The command in every output format. */
export function inFormats(line: string, more: Omit<Step, "args"> = {}): Step[] {
  return [...formats.map((format) => step(`${line} -w ${format}`, more)), inProtobuf(line, more)];
}

export function inProtobuf(line: string, more: Omit<Step, "args"> = {}): Step {
  return step(`${line} -w protobuf`, { ...more, output: "protobuf" });
}

export function words(...args: string[]): Step {
  return { args };
}

export function transaction(text: string, flags = ""): Step {
  return { args: ["txn", ...flags.split(" ").filter((flag) => flag !== "")], stdin: text };
}
