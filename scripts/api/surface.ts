/** Which entry points users are meant to use, and the check that the promised surface grows only on purpose. */

import type { Report, Shape } from "./report.js";

/** The others that promise anything are deprecated: they keep what releases had, and gain nothing. */
export const supportedEntryPoints: readonly string[] = ["client", "client/compat/etcd3", "server", "raft"];

/** These entry points promise nothing. `./testing` is not in the tarballs. */
export const unpromisedSubpath = /^\.\/(internal|testing)\b/;

/** Generated from `proto/`, so they grow with it, and so do the messages that the client returns. */
const generatedEntryPoint = /^api\/\w+pb$/;

export interface Surfaces {
  /** The reports of all packages of all releases. */
  readonly released: readonly Report[];
  /** All that this build exports. */
  readonly exported: readonly Report[];
  /** What a release of this build would promise. */
  readonly promised: readonly Report[];
}

export interface Manual {
  /** It must name each new export. In the other pages a word such as `value` occurs by chance. */
  readonly apiPage: string;
  readonly guides: readonly string[];
}

function wordsInCode(pages: readonly string[]): ReadonlySet<string> {
  const code = pages.flatMap((page) => page.match(/^```.*?^```|`[^`]+`/gms) ?? []);
  return new Set(code.flatMap((text) => text.match(/[\w$]+/g) ?? []));
}

/** Code that is a name alone or a call of it. A part of a path, as `raft` in `@etcd-ts/raft`, names no export. */
function namesListedIn(page: string): ReadonlySet<string> {
  return new Set(page.match(/(?<=`)[\w$]+(?=[`(])/g));
}

/** One line for each export or member that no release had, and that the manual does not show as code. */
export function accidentalAdditions(
  { released, exported, promised }: Surfaces,
  { apiPage, guides }: Manual,
): readonly string[] {
  const listed = namesListedIn(apiPage);
  const mentioned = wordsInCode([apiPage, ...guides]);
  const oldExports = new Set(released.flatMap((report) => Object.keys(report.exports)));
  const oldMembers = new Set(released.flatMap(membersIn).map(([, name]) => name));
  const protocolFields = new Set(exported.flatMap(generatedMembersIn));
  const lines = new Set<string>();
  for (const key of exported.flatMap((report) => Object.keys(report.exports))) {
    const [entry = "", , name = ""] = key.split(" ");
    if (oldExports.has(key) || generatedEntryPoint.test(entry)) continue;
    if (!supportedEntryPoints.includes(entry)) {
      lines.add(`${entry} ${name}: is new in a deprecated entry point; export it from ./internal`);
    } else if (!listed.has(name)) {
      lines.add(
        `${entry} ${name}: is new, and docs/reference/api.md does not name it; document it, or do not export it there`,
      );
    }
  }
  // Members are compared by name alone, because the names of the types in a report are not stable.
  for (const [owner, name] of promised.flatMap(membersIn)) {
    if (oldMembers.has(name) || protocolFields.has(name) || mentioned.has(name.replace(/^~/, ""))) continue;
    lines.add(`${owner}.${name}: is new, and the manual does not mention it; document it, or mark it @internal`);
  }
  return [...lines].sort();
}

function generatedMembersIn({ exports, types }: Report): readonly string[] {
  return Object.keys(exports).flatMap((key) => {
    const [entry = "", , name = ""] = key.split(" ");
    return generatedEntryPoint.test(entry) ? memberNames(types[name] ?? "*") : [];
  });
}

function membersIn({ exports, types }: Report): readonly (readonly [owner: string, name: string])[] {
  return Object.entries({ ...exports, ...types }).flatMap(([owner, shape]) =>
    memberNames(shape).map((name) => [owner.replace(/^.* |~\d+$/g, ""), name] as const),
  );
}

function memberNames(shape: Shape): readonly string[] {
  if (typeof shape === "string") return [];
  if ("union" in shape) return shape.union.flatMap(memberNames);
  if ("generic" in shape) return shape.of.flatMap(memberNames);
  const { members = {}, calls = [], constructs = [], values = "*" } = shape;
  const signatures = [...calls, ...constructs].flatMap(({ takes, returns }) => [...Object.values(takes), returns]);
  return [
    ...Object.keys(members).map((name) => name.replace(/\?$/, "")),
    ...[...Object.values(members), ...signatures, values].flatMap(memberNames),
  ];
}
