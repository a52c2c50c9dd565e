/** Prints what happens to a key or a range, from the command line or line by line. */

import { watch } from "@etcd-ts/api";
import {
  createResponseHeader,
  createWatchResponse,
  type WatchResponse as WireWatchResponse,
} from "@etcd-ts/api/etcdserverpb";
import { decodeEvent, type Event, Event_EventType } from "@etcd-ts/api/mvccpb";
import {
  badArguments,
  ExitCode,
  ExitError,
  type FlagValues,
  flag,
  type Io,
  intFlag,
  type ParsedFlags,
  parseFlags,
  quote,
  textOf,
} from "@etcd-ts/cli";
import { isCompactedError, isEtcdError, type Watcher, type WatchResponse } from "@etcd-ts/client";
import { argumentBytes } from "../arguments.js";
import type { Command, Connected, Context } from "../context.js";
import { messageOf } from "../error-text.js";
import { encoded, headerCodec, type Printer } from "../printer.js";
import { splitWords } from "../words.js";
import { groups } from "./groups.js";

const watchFlags = [
  flag("prefix", "Watch on a prefix if prefix is set"),
  intFlag("rev", "Revision to start watching"),
  flag("prev-kv", "get the previous key-value pair before the event happens"),
  flag("progress-notify", "get periodic watch progress notification from server"),
  flag("interactive", "Interactive mode", { short: "i" }),
];

export const watchCommand: Command = {
  name: "watch",
  usage: "[options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]",
  short: "Watches events stream on keys or prefixes",
  group: groups.keyValue,
  flags: watchFlags,
  run: async (context) => {
    const { io, flags } = context;
    const environment = environmentRange(io);
    if (flags.bool("interactive")) return interactive(context, environment);
    const { range, command } = splitArguments(context, environment);
    const connected = await context.connect();
    await follow({ ...connected, io }, start(connected, io, flags, range), command);
    throw new ExitError(ExitCode.interrupted, "watch is canceled by the server");
  },
};

/** Key and range end may come from the environment instead. */
function environmentRange({ environment }: Io): readonly string[] {
  const { ETCDCTL_WATCH_KEY: key = "", ETCDCTL_WATCH_RANGE_END: end = "" } = environment;
  if (key === "" && end !== "") {
    throw badArguments(`ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=${quote(end)}`);
  }
  return key === "" ? [] : end === "" ? [key] : [key, end];
}

interface WatchArguments {
  readonly range: readonly string[];
  /** Run for each event. */
  readonly command: readonly string[];
}

/** What stands behind `--` is a command. */
function splitArguments(
  { args, argsBeforeDash }: Pick<ParsedFlags, "args" | "argsBeforeDash">,
  environment: readonly string[],
): WatchArguments {
  if (argsBeforeDash !== undefined && argsBeforeDash === args.length) {
    throw badArguments("bad number of arguments (found separator --, but no commands)");
  }
  const range = args.slice(0, argsBeforeDash);
  const command = argsBeforeDash === undefined ? [] : args.slice(argsBeforeDash);
  if (environment.length === 0) return { range, command };
  if (range.length > 0) throw badArguments("bad number of arguments (found conflicting environment key)");
  return { range: environment, command };
}

function start({ client }: Connected, io: Io, flags: FlagValues, range: readonly string[]): Watcher {
  const [key] = range;
  if (key === undefined) throw badArguments("bad number of arguments");
  // More than two are taken for a key alone, as etcdctl does.
  const rangeEnd = range.length === 2 ? range[1] : undefined;
  const prefix = flags.bool("prefix");
  if (prefix && rangeEnd !== undefined) throw badArguments("`range_end` and `--prefix` are mutually exclusive");
  let hasWarned = false;
  return client.watch(argumentBytes(key), {
    onInterrupted: (error) => {
      if (hasWarned || !isEtcdError(error) || error.reason !== "corrupt") return;
      hasWarned = true;
      io.error(`watch was interrupted (${messageOf(error)}); it resumes when a member serves it\n`);
    },
    prefix,
    rangeEnd: rangeEnd === undefined ? undefined : argumentBytes(rangeEnd),
    startRevision: flags.number("rev"),
    prevKv: flags.bool("prev-kv"),
    progressNotify: flags.bool("progress-notify"),
  });
}

type Following = Pick<Context, "io"> & Pick<Connected, "printer">;

/** Returns when the server has ended the watch. */
async function follow({ io, printer }: Following, watcher: Watcher, command: readonly string[]): Promise<void> {
  try {
    for await (const response of watcher) {
      if (response.events.length === 0) io.out(`progress notify: ${response.header.revision}\n`);
      printWatch(response, printer);
      if (command.length > 0) for (const event of response.events) await execute(io, command, response, event);
    }
  } catch (error) {
    if (!isEtcdError(error)) throw error;
    io.error(`watch was canceled (${messageOf(error)})\n`);
    printCanceled(watcher, error, printer);
  }
}

async function execute(io: Io, command: readonly string[], { header }: WatchResponse, event: Event): Promise<void> {
  const failure = await io.execute(command, {
    ETCD_WATCH_REVISION: String(header.revision),
    ETCD_WATCH_EVENT_TYPE: quote(typeName(event)),
    ETCD_WATCH_KEY: quote(event.kv?.key ?? ""),
    ETCD_WATCH_VALUE: quote(event.kv?.value ?? ""),
  });
  if (failure === undefined) return;
  io.error(`command [${command.map((word) => quote(word)).join(" ")}] error (${failure.text})\n`);
  throw new ExitError(ExitCode.error, "");
}

/** Watches go on beside each other until the program ends, at the end of the input at the latest. */
async function interactive(context: Context, environment: readonly string[]): Promise<void> {
  const { io } = context;
  const connected = await context.connect();
  let fail: (error: unknown) => void = () => {};
  const failure = new Promise<never>((_resolve, reject) => {
    fail = reject;
  });
  const watchOne = (words: readonly string[]): void => {
    const parsed = readLine(words);
    const { range, command } = splitArguments(parsed, environment);
    follow({ ...connected, io }, start(connected, io, parsed.values, range), command).catch(fail);
  };
  await Promise.race([failure, readRequests(io, environment, { watchOne, client: connected.client })]);
}

interface Requested {
  readonly watchOne: (words: readonly string[]) => void;
  readonly client: Connected["client"];
}

async function readRequests(io: Io, environment: readonly string[], { watchOne, client }: Requested): Promise<void> {
  for await (const line of io.lines()) {
    const [name, ...words] = splitWords(line);
    if (name === undefined) io.error(`Invalid command: ${line} (watch and progress supported)\n`);
    else if (name === "progress") client.requestProgress();
    else if (name !== "watch") io.error(`Invalid command ${line} (only support watch)\n`);
    else if (words.length > 0 || environment.length > 0) watchOne(words);
    else io.error(`Invalid command ${line} (command type or key is not provided)\n`);
  }
  throw new ExitError(ExitCode.invalidInput, "error reading watch request line: EOF");
}

function readLine(words: readonly string[]): ParsedFlags {
  try {
    return parseFlags(watchFlags, words);
  } catch (error) {
    throw badArguments(textOf(error));
  }
}

function printWatch({ header, events }: WatchResponse, printer: Printer): void {
  printer.print({
    simple: () => {
      for (const event of events) simpleEvent(event, printer);
    },
    fields: () => {
      printer.out.text(printer.header(header));
      for (const event of events) fieldsEvent(event, printer);
    },
    json: () => jsonWatch(createWatchResponse({ header, events }), printer),
    protobuf: () => encoded(watch.watch.response, createWatchResponse({ header, events })),
  });
}

function typeName({ type }: Event): string {
  return type === Event_EventType.DELETE ? "DELETE" : "PUT";
}

function simpleEvent(event: Event, printer: Printer): void {
  printer.out.text(`${typeName(event)}\n`);
  if (event.prevKv !== undefined) printer.pair(event.prevKv);
  if (event.kv !== undefined) printer.pair(event.kv);
}

function fieldsEvent(event: Event, printer: Printer): void {
  printer.out.text(`"Type" : ${typeName(event)}\n`);
  if (event.prevKv !== undefined) printer.pairFields("Prev", event.prevKv);
  if (event.kv !== undefined) printer.pairFields("", event.kv);
}

function printCanceled(watcher: Watcher, error: Error, printer: Printer): void {
  const compactRevision = isCompactedError(error) ? error.compactRevision : 0;
  const { header } = watcher;
  const response = createWatchResponse({ header, canceled: true, compactRevision });
  printer.print({
    simple: () => "",
    fields: () => printer.header(header),
    json: () => jsonWatch(response, printer),
    protobuf: () => encoded(watch.watch.response, response),
  });
}

const eventCodec = { typeName: "mvccpb.Event", decode: decodeEvent };

/** Go's client has a struct of its own for these. */
function jsonWatch({ header, events, compactRevision, canceled, created }: WireWatchResponse, printer: Printer): void {
  const { out } = printer;
  out.text('{"Header":');
  printer.json(headerCodec, header ?? createResponseHeader());
  out.text(',"Events":');
  printer.jsonList(events, (event) => printer.json(eventCodec, event));
  out.text(`,"CompactRevision":${compactRevision},"Canceled":${canceled},"Created":${created},"CancelReason":""}\n`);
}
