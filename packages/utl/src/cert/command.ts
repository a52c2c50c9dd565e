/** `etcdutl cert`: the CAs of a cluster, and a folder with certificates and settings for each member and user. */

import {
  badArguments,
  type Command,
  ExitCode,
  ExitError,
  type FlagSpec,
  type FlagValues,
  flag,
  type Invocation,
  quote,
  stringFlag,
} from "@etcd-ts/cli";
import { checkedInstallPath, checkedUserName, parseMember } from "./arguments.js";
import { type CertificateDirectory, Change, readInventory, refusal } from "./change.js";
import { folderOf, type Holder } from "./inventory.js";
import { listRows, listText } from "./list.js";
import {
  add,
  type CaStep,
  caSteps,
  changeCa,
  holderNamed,
  nextCaStep,
  renew,
  revoke,
  revokedHolder,
  unfinishedCaStep,
} from "./operations.js";

/** Loads the library for certificates, which the other commands do not need. */
export type OpenDirectory = (path: string) => Promise<CertificateDirectory>;

/** `args` are those after the directory. `run` returns what is printed. */
interface Subcommand extends Omit<Command<Invocation>, "run"> {
  run(directory: CertificateDirectory, args: readonly string[], flags: FlagValues): string;
}

const validityMsMin = 1000;
const validityMsMax = 100 * 365 * 24 * 60 * 60 * 1000;
const duration = (name: string, value: string, help: string): FlagSpec => ({
  name,
  help,
  type: "duration",
  default: value,
  takesDays: true,
});
const validityFlag = duration("validity", "8760h", "how long the certificates last, such as 90d");
const caValidityFlag = duration("ca-validity", "87600h", "how long the new CAs last");
const noRestart = "Members use the new files without a restart.";

const init: Subcommand = {
  name: "init",
  usage: "<directory> <name>=<address>...",
  short: "Creates the CAs, and a folder for each member and for the user root",
  long: `Creates the CAs, and a folder for each member and for the user root.

An address is HOST[:PORT][,HOST...]. The member advertises the first host, and its certificates name all of them.
PORT is the client port, by default 2379. The peer port is the next one.`,
  examples: "  etcdutl cert init certs m1=10.0.0.1 m2=10.0.0.2 m3=db3.example.org",
  flags: [
    validityFlag,
    caValidityFlag,
    stringFlag("install-dir", "where a member's folder will be on its machine", "/etc/etcd/tls"),
    flag("in-place", "the members run on this machine, and use their folders where they are"),
    flag("join", "the settings use --join and a new join token, and not --initial-cluster; Go etcd cannot use them"),
  ],
  run(directory, args, flags) {
    if (args.length === 0) throw badArguments("give at least one member, as in m1=10.0.0.1");
    if (flags.bool("in-place") && flags.has("install-dir"))
      throw badArguments("give either --in-place or --install-dir");
    const validityMs = validityIn(flags, "validity");
    const installPath = flags.bool("in-place") ? undefined : checkedInstallPath(flags.string("install-dir"));
    if (installPath === undefined) checkedInstallPath(directory.path);
    const change = new Change(directory, {
      clusterName: `etcd-${directory.randomHex(4)}`,
      join: flags.bool("join") ? { token: directory.randomHex(16), size: args.length } : undefined,
      installPath,
      caValidityMs: validityIn(flags, "ca-validity"),
    });
    const members = args.map((each): Holder => ({ kind: "member", ...parseMember(each), validityMs, isFounder: true }));
    add(change, [{ kind: "user", name: "root", validityMs, hasCommonName: true }, ...members]);
    directory.create();
    return report(
      directory,
      directory.locked(() => change.write()),
      [
        `${installPath === undefined ? "Start each member" : `Copy each member's folder to ${installPath} on its machine, and start it`} with the settings in etcd.env.`,
        `For etcdctl, source ${directory.path}/users/root/etcdctl.sh.`,
        `Keep ${directory.path} private, and back it up: it has the keys of the CAs.`,
      ],
    );
  },
};

const addCommand: Subcommand = {
  name: "add",
  usage: "<directory> [<name>=<address>...]",
  short: "Creates a folder for a further member or user",
  examples: "  etcdutl cert add certs m4=10.0.0.4\n  etcdutl cert add certs --user shop",
  flags: [
    {
      name: "user",
      type: "strings",
      default: "",
      help: "the users; a certificate signs in as the user in its common name",
    },
    flag("no-common-name", "the users' certificates only open the port, and sign in as nobody"),
    validityFlag,
  ],
  run(directory, args, flags) {
    const validityMs = validityIn(flags, "validity");
    const hasCommonName = !flags.bool("no-common-name");
    const holders = [
      ...args.map((each): Holder => ({ kind: "member", ...parseMember(each), validityMs, isFounder: false })),
      ...flags
        .strings("user")
        .map((name): Holder => ({ kind: "user", name: checkedUserName(name), validityMs, hasCommonName })),
    ];
    if (holders.length === 0) throw badArguments("give a member, as in m4=10.0.0.4, or --user");
    return changed(directory, (change) => {
      add(change, holders);
      if (args.length === 0) return [];
      return change.inventory.join === undefined
        ? ['Run "etcdctl member add" with the name and the peer URL in etcd.env before you start a new member.']
        : ["To grow the cluster, raise ETCD_CLUSTER_SIZE (docs/operations/automatic-membership.md)."];
    });
  },
};

const renewCommand: Subcommand = {
  name: "renew",
  usage: "<directory> [<name>[=<address>]...]",
  short: "Issues new keys and certificates, for everybody or for the given names",
  examples: "  etcdutl cert renew certs\n  etcdutl cert renew certs m1=10.0.0.1,192.168.0.1",
  flags: [duration("validity", "0s", "how long the certificates last, if not as long as before")],
  run: (directory, args, flags) =>
    changed(directory, (change) => {
      renew(change, args, flags.has("validity") ? validityIn(flags, "validity") : undefined);
      return [`Copy these folders over the old ones, and run "etcdctl doctor". ${noRestart}`];
    }),
};

const list: Subcommand = {
  name: "list",
  usage: "<directory>",
  short: "Lists the certificates, with the first to expire at the top",
  run(directory, args, flags) {
    if (args.length > 0) throw badArguments("list takes only the directory");
    const format = flags.string("write-out");
    if (!["simple", "table", "json"].includes(format))
      throw new ExitError(ExitCode.badFeature, `${format} not supported as output format`);
    const rows = listRows(readInventory(directory), directory.nowMs);
    return format === "json" ? `${JSON.stringify(rows)}\n` : listText(rows);
  },
};

const revokeCommand: Subcommand = {
  name: "revoke",
  usage: "<directory> <name>",
  short: "Revokes all certificates that a member or user has had, and removes its folder",
  flags: [flag("replaced", "revoke only the certificates that renew has replaced, and keep the folder")],
  run(directory, [name, ...others], flags) {
    if (name === undefined || others.length > 0) throw badArguments("give the name of one member or user");
    const keepsCurrent = flags.bool("replaced");
    return directory.locked(() => {
      const change = new Change(directory, readInventory(directory));
      // An interrupted command has changed the inventory, but not all folders.
      const former = keepsCurrent ? undefined : revokedHolder(change.inventory, name);
      const holder = former ?? holderNamed(change.inventory, name);
      const count = revoke(change, holder, { keepsCurrent, nowMs: directory.nowMs });
      const folders = change.write();
      if (!keepsCurrent) directory.retire(folderOf(holder));
      if (keepsCurrent && folders.length === 0 && count === 0)
        throw refusal(`${name} has no replaced certificate that is not revoked yet`);
      const outcome =
        count === 0
          ? `The ${keepsCurrent ? "replaced " : ""}certificates of ${name} were revoked before, and all lists now have them.`
          : `Revoked ${count} ${count === 1 ? "certificate" : "certificates"} of ${name}.`;
      return report(directory, folders, [
        `${outcome} That takes effect when you have copied every member's folder over the old one.`,
        "Each member then closes the connections that use a revoked certificate. Go etcd does so only when you restart it.",
      ]);
    });
  },
};

const caAdvice: Readonly<Record<CaStep, readonly string[]>> = {
  trust: [
    "Step 1 of 3: the folders trust the old and the new CAs.",
    "Copy every folder over the old one. Restart Go etcd, and each program that reads its CA file only at its start.",
    'When "etcdctl doctor" passes, run the step "issue".',
  ],
  issue: [
    "Step 2 of 3: the folders have certificates from the new CAs.",
    "Copy every folder over the old one, and let the clients connect again.",
    'When "etcdctl doctor" passes and lists no member or client with the old CA, run the step "retire".',
  ],
  retire: [
    "Step 3 of 3: the folders trust only the new CAs.",
    'Copy every folder over the old one, restart the same programs as in step 1, and run "etcdctl doctor".',
  ],
};

const changeCaCommand: Subcommand = {
  name: "change-ca",
  usage: "<directory> [trust|issue|retire]",
  short: "Replaces both CAs in three steps, while the cluster serves",
  long: `Replaces both CAs in three steps, while the cluster serves.

"trust" makes new CAs and adds them to the CA files, "issue" renews all certificates with them, and "retire" removes the
old CAs. Copy all folders after each step. Without a step, it says which one is next.`,
  flags: [caValidityFlag],
  run(directory, args, flags) {
    if (args.length === 0) {
      const change = new Change(directory, readInventory(directory));
      const unfinished = unfinishedCaStep(change);
      return unfinished === undefined
        ? `The next step is "${nextCaStep(change.inventory)}".\n`
        : `The next step is "${unfinished.step}" again, because ${unfinished.reason}.\n`;
    }
    const step = caSteps.find((each) => each === args.join(" "));
    if (step === undefined)
      throw badArguments(`the step must be trust, issue or retire, and not ${quote(args.join(" "))}`);
    return changed(directory, (change) => {
      changeCa(change, step, validityIn(flags, "ca-validity"));
      return caAdvice[step];
    });
  },
};

export function certCommand(open: OpenDirectory): Command<Invocation> {
  return {
    name: "cert",
    needsWholeName: true,
    escapesOutput: true,
    short: "Creates, renews and revokes the certificates of a cluster",
    commands: [init, addCommand, renewCommand, list, revokeCommand, changeCaCommand].map((subcommand) => ({
      ...subcommand,
      run: async ({ io, flags, args: [path = "", ...args] }) => {
        if (path === "" || /^[\w.-]+=/.test(path))
          throw badArguments("the first argument must be the directory of the certificates");
        io.out(subcommand.run(await open(path), args, flags));
      },
    })),
  };
}

function validityIn(flags: FlagValues, name: string): number {
  const ms = Math.floor(flags.durationMs(name));
  if (ms < validityMsMin || ms > validityMsMax)
    throw badArguments(`--${name} must be between one second and 100 years`);
  return ms;
}

/** `prepare` returns the advice that follows the list of changed folders. */
function changed(directory: CertificateDirectory, prepare: (change: Change) => readonly string[]): string {
  return directory.locked(() => {
    const change = new Change(directory, readInventory(directory));
    const advice = prepare(change);
    return report(directory, change.write(), advice);
  });
}

function report(directory: CertificateDirectory, folders: readonly string[], advice: readonly string[]): string {
  return [...folders.map((folder) => `Wrote ${directory.path}/${folder}`), ...advice]
    .map((line) => `${line}\n`)
    .join("");
}
