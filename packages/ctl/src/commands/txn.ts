/** A transaction read from standard input: conditions, then two lists of requests, each ended by an empty line. */

import { kv } from "@etcd-ts/api";
import type { ResponseOp, TxnResponse } from "@etcd-ts/api/etcdserverpb";
import { createResponseHeader } from "@etcd-ts/api/etcdserverpb";
import {
  badArguments,
  ExitCode,
  ExitError,
  FlagError,
  flag,
  type Io,
  parseFlags,
  parseInt64,
  usageText,
} from "@etcd-ts/cli";
import { type Compare, type CompareOperator, compare, type Op, op, type WithHeader } from "@etcd-ts/client";
import { argumentBytes } from "../arguments.js";
import type { Command } from "../context.js";
import type { Printer } from "../printer.js";
import { quotedWord, splitWords } from "../words.js";
import { delCommand, printDel, readDel } from "./del.js";
import { getCommand, printGet, readGet } from "./get.js";
import { groups } from "./groups.js";
import { printPut, putOperation, readPut } from "./put.js";

export const txnCommand: Command = {
  name: "txn",
  usage: "[options]",
  short: "Txn processes all the requests in one transaction",
  long: `Reads a transaction from standard input and applies it atomically. It has three parts, each ended by an empty line:

  conditions, such as       version("a") = "0"   value("b") = "x"   mod("c") > "5"   create("d") = "3"   lease("e") = "0"
  operations if all hold    put a new   get b --prefix   del c
  operations otherwise      get a

Quote arguments that contain spaces.`,
  group: groups.keyValue,
  flags: [flag("interactive", "Input transaction in interactive mode", { short: "i" })],
  run: async ({ args, flags, io, connect }) => {
    if (args.length > 0) throw badArguments("txn command does not accept argument");
    const { client, printer } = await connect();
    const lines = io.lines();
    const prompt = (text: string): void => {
      if (flags.bool("interactive")) io.out(`${text}\n`);
    };
    prompt("compares:");
    const conditions = (await readBlock(lines)).map(readCompare);
    prompt("success requests (get, put, del):");
    const success = (await readBlock(lines)).map((line) => readOp(line, io));
    prompt("failure requests (get, put, del):");
    const failure = (await readBlock(lines)).map((line) => readOp(line, io));
    printTxn(await client.kv.txn({ compare: conditions, success, failure }), printer);
  },
};

function invalid(message: string): ExitError {
  return new ExitError(ExitCode.invalidInput, message);
}

/** The lines up to an empty one. */
async function readBlock(lines: AsyncIterableIterator<string>): Promise<string[]> {
  const block: string[] = [];
  for (;;) {
    const { done, value } = await lines.next();
    if (done === true) throw invalid("EOF");
    if (value.trim() === "") return block;
    block.push(value.trim());
  }
}

const operators: ReadonlySet<string> = new Set(["=", "!=", ">", "<"]);
const quotedAndRest = new RegExp(String.raw`^\s*(${quotedWord})([\s\S]*)$`);

/** `target("key") op "value"`. Source: etcdctl, which reads it with Go's fmt.Sscanf. */
function readCompare(line: string): Compare {
  const [, target, rest = ""] = /^([^(]*)\(([\s\S]*)$/.exec(line) ?? [];
  if (target === undefined) throw invalid(`malformed comparison: ${line}`);
  const [, key, afterKey = ""] = quotedAndRest.exec(rest) ?? [];
  const [, operator = "", afterOperator = ""] = /^\)\s*(\S+)([\s\S]*)$/.exec(afterKey) ?? [];
  const [, value] = quotedAndRest.exec(afterOperator) ?? [];
  if (key === undefined || value === undefined) {
    throw invalid(`malformed comparison: ${line}; got ${target}(${key ?? '""'}) ${operator} ""`);
  }
  if (!operators.has(operator)) throw invalid(`malformed comparison: ${line} (unknown operator ${operator})`);
  const [name = "", text = ""] = [...splitWords(key), ...splitWords(value)];
  return comparison(line, target, { key: argumentBytes(name), operator: operator as CompareOperator, value: text });
}

interface Comparison {
  readonly key: Uint8Array;
  readonly operator: CompareOperator;
  readonly value: string;
}

function comparison(line: string, target: string, { key, operator, value }: Comparison): Compare {
  switch (target) {
    case "ver":
    case "version":
      return compare.version(key, operator, number(line, value));
    case "c":
    case "create":
      return compare.createRevision(key, operator, number(line, value));
    case "m":
    case "mod":
      return compare.modRevision(key, operator, number(line, value));
    case "val":
    case "value":
      return compare.value(key, operator, argumentBytes(value));
    case "lease":
      return compare.lease(key, operator, integer(line, value, 16));
    default:
      throw invalid(`malformed comparison: ${line} (unknown target ${target})`);
  }
}

function number(line: string, text: string): number {
  return Number(integer(line, text, 10));
}

function integer(line: string, text: string, base: 10 | 16): bigint {
  try {
    return parseInt64(text, base);
  } catch {
    throw invalid(`invalid txn compare request: ${line}`);
  }
}

const commands: ReadonlyMap<string, Command> = new Map(
  [getCommand, putOperation, delCommand].map((command) => [command.name, command]),
);

function readOp(line: string, io: Io): Op {
  const [name, ...words] = splitWords(line);
  const command = commands.get(name ?? "");
  if (command === undefined || words.length === 0) {
    const what = command === undefined ? "invalid txn request" : "invalid txn compare request";
    throw invalid(`${what}: ${line}`);
  }
  const { values, args } = parseRequest(command, words, line, io);
  if (command === getCommand) {
    const { key, ...options } = readGet(args, values);
    return op.get(key, options);
  }
  if (command === delCommand) {
    const { key, ...options } = readDel(args, values);
    return op.delete(key, options);
  }
  const { key, value, ...options } = readPut(args, values);
  return op.put(key, value, options);
}

function parseRequest(command: Command, words: readonly string[], line: string, io: Io) {
  try {
    return parseFlags(command.flags ?? [], words);
  } catch (error) {
    if (!(error instanceof FlagError)) throw error;
    io.error(`${usageText([{ name: "", short: "" }, command])}\n`);
    throw invalid(`invalid txn request: ${line}`);
  }
}

function printTxn(response: WithHeader<TxnResponse>, printer: Printer): void {
  const { header, succeeded, responses } = response;
  printer.message(kv.txn.response, response, {
    simple: () => {
      printer.out.text(succeeded ? "SUCCESS\n" : "FAILURE\n");
      for (const each of responses) {
        printer.out.text("\n");
        printResponse(each, printer);
      }
    },
    fields: () => {
      printer.out.text(`${printer.header(header)}"Succeeded" : ${succeeded}\n`);
      for (const each of responses) printResponse(each, printer);
    },
  });
}

/** What the request alone would have printed. */
function printResponse({ response }: ResponseOp, printer: Printer): void {
  switch (response?.kind) {
    case "responseRange":
      printGet(withHeader(response.value), printer);
      break;
    case "responsePut":
      printPut(withHeader(response.value), printer);
      break;
    case "responseDeleteRange":
      printDel(withHeader(response.value), printer);
      break;
    case "responseTxn":
      printTxn(withHeader(response.value), printer);
      break;
    case undefined:
      break;
  }
}

function withHeader<T extends { readonly header: TxnResponse["header"] }>(response: T): WithHeader<T> {
  return { ...response, header: response.header ?? createResponseHeader() };
}
