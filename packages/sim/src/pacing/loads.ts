/** The loads of the model. Each returns its figures by name: shares are in percent, and times in milliseconds. */

import type { CallShape } from "./client.js";
import { type Client, type ClientOptions, Model } from "./model.js";

export type Figures = Readonly<Record<string, number>>;
export type Load = (seed: number) => Promise<Figures>;

type Calls = Omit<ClientOptions, "user"> & {
  /** So many patient callers saturate the cluster. */
  readonly callers: number;
};

const updates: Calls = { kind: "update", bytes: 15_000, callers: 96 };
const puts: Calls = { kind: "put", bytes: 300, callers: 400 };
const grants: Calls = { kind: "grant", bytes: 8, callers: 400 };
const pages: Calls = { kind: "list", bytes: 750_000, callers: 18 };
const gets: Calls = { kind: "get", bytes: 15_000, callers: 400 };
const signIns: Calls = { kind: "sign-in", bytes: 20, callers: 6 };
const connections: Calls = { kind: "get", bytes: 15_000, connections: 0, callers: 36 };
const smallPut: CallShape = { kind: "put", bytes: 300 };
const [leader, follower] = [[0], [1]];

const percent = (part: number, whole: number): number => (100 * part) / whole;
const failures = (...clients: Client[]): number =>
  clients.reduce((sum, each) => sum + each.count("refused", "timeout"), 0);

async function capacityOf(calls: Calls, model: Model): Promise<number> {
  const client = model.client({ connections: 6, ...calls, user: "busy" }).callers(calls.callers, 3000);
  await model.run(3000);
  return client.goodput(1000, 3000);
}

interface Surge {
  readonly cores?: number;
  readonly factor?: number;
  /** With 0, `factor` times as many callers as are served in a second retry for ever. */
  readonly attempts?: number;
  readonly diskBytesPerMs?: number;
}

/** As bench/overload: the kinds are offered `factor` times the capacity in equal parts, beside a light client. */
function surge(
  kinds: readonly Calls[],
  { cores = 0.25, factor = 2, attempts = 3, diskBytesPerMs = 500_000 }: Surge = {},
): Load {
  const [surgeMs, timeoutMs] = [14_000, 2000];
  return async (seed) => {
    const capacities: number[] = [];
    const start = (): Model => {
      const started = new Model(cores, seed);
      started.hardware.diskBytesPerMs = diskBytesPerMs;
      return started;
    };
    for (const calls of kinds) capacities.push(await capacityOf(calls, start()));
    const model = start();
    const light = { user: "light", members: kinds[0]?.members ?? follower, timeoutMs };
    const shapes = [updates, gets, { ...connections, bytes: 10 }];
    const lights = shapes.map((shape) => model.client({ ...shape, ...light }).offer(2, surgeMs + 1000));
    model.client({ ...(kinds[0] as Calls), user: "busy" }).offer((capacities[0] as number) / 10, 1000);
    await model.run(1000);
    const clients = kinds.map((calls, at) => {
      const client = model.client({ connections: 6, ...calls, user: "busy", timeoutMs, attempts });
      const rate = (factor * (capacities[at] as number)) / kinds.length;
      return attempts === 0 ? client.callers(rate, surgeMs) : client.offer(rate, surgeMs);
    });
    await model.run(surgeMs + 3 * timeoutMs);
    const later = kinds.map((calls) => model.client({ ...calls, user: "busy", timeoutMs }).offer(10, 500));
    await model.run(timeoutMs + 500);
    const shares = clients.map((each, at) =>
      percent(each.goodput(1000 + surgeMs / 2, 1000 + surgeMs), capacities[at] as number),
    );
    const written = (name: "all" | "wasted"): number =>
      model.members.reduce((sum, each) => sum + each.written[name], 0);
    return {
      capacity: capacities[0] as number,
      goodput: shares.reduce((sum, share) => sum + share),
      ...(kinds.length > 1 && Object.fromEntries(shares.map((share, at) => [`kind${at + 1}`, share]))),
      wasted: percent(written("wasted"), written("all")),
      lightFailures: failures(...lights),
      lightMs: Math.max(...lights.map((each) => each.latencyMs(0.9))),
      laterFailures: failures(...later),
    };
  };
}

/** As bench/fairness: a careful client beside a greedy one. `share` is what the greedy one keeps of its rate. */
function fairness(calls: Calls, prepare?: (model: Model) => void): Load {
  const run = async (seed: number, hasCareful: boolean): Promise<[greedy: number, puts: Client, gets: Client]> => {
    const model = new Model(1, seed);
    prepare?.(model);
    const careful = (shape: CallShape): Client =>
      model.client({ ...shape, user: "careful", members: leader }).offer(20, hasCareful ? 4000 : 0);
    const clients = [careful(smallPut), careful({ kind: "get", bytes: 300 })] as const;
    await model.run(1000);
    const greedy = model.client({ members: leader, ...calls, user: "greedy" }).callers(calls.callers, 3000);
    await model.run(3500);
    return [greedy.goodput(1500, 4000), ...clients];
  };
  return async (seed) => {
    const [alone] = await run(seed, false);
    const [together, put, get] = await run(seed, true);
    const [putMs, slowPutMs, getMs] = [put.latencyMs(0.5, 1000), put.latencyMs(0.95, 1000), get.latencyMs(0.5, 1000)];
    return { alone, share: percent(together, alone), putMs, slowPutMs, getMs };
  };
}

/** Runs a healthy load with paced writes and with unpaced ones, as Go etcd's are. The second run's figures end in `Unpaced`. */
function besideUnpaced(load: (model: Model) => Promise<Figures>, cores = 1): Load {
  return async (seed) => {
    const unpaced = new Model(cores, seed);
    for (const member of unpaced.members) member.isUnpaced = true;
    const reference = Object.entries(await load(unpaced)).map(([name, value]) => [`${name}Unpaced`, value]);
    return { ...(await load(new Model(cores, seed))), ...Object.fromEntries(reference) };
  };
}

/** The disks become slow under a steady writer, beside which another writes little. */
function slowDisk(
  syncMsMax: number,
  perSecond: number,
  timeoutMs: number,
  shape: CallShape = { ...smallPut, bytes: 15_000 },
): Load {
  return besideUnpaced(async (model) => {
    const steady = model.client({ ...shape, user: "steady", members: follower, timeoutMs }).offer(perSecond, 10_000);
    const light = model.client({ ...smallPut, user: "light", members: follower, timeoutMs }).offer(5, 10_000);
    await model.run(2000);
    const random = model.random.split("disk");
    model.hardware.syncMs = () => syncMsMax * random.fraction();
    await model.run(8000 + timeoutMs);
    return {
      failed: percent(failures(steady), steady.attempts.length),
      ms: steady.latencyMs(0.5),
      lightMs: light.latencyMs(0.5),
    };
  });
}

/** The same while lists leave the member no idle time. */
async function slowDiskBesideLists(seed: number): Promise<Figures> {
  const model = new Model(1, seed);
  const options = { ...smallPut, members: follower, timeoutMs: 500 };
  const steady = model.client({ ...options, bytes: 15_000, user: "steady" }).offer(200, 4000);
  model.client({ ...options, user: "light" }).offer(5, 4000);
  model.client({ ...pages, user: "reader", members: follower }).callers(100, 4000);
  await model.run(500);
  const random = model.random.split("disk");
  model.hardware.syncMs = () => 120 * random.fraction();
  await model.run(4000);
  return { failed: percent(failures(steady), steady.attempts.length), ms: steady.latencyMs(0.5) };
}

/** Writers that are all alike. */
function saturated(calls: Calls, syncMs: number): Load {
  return besideUnpaced(async (model) => {
    model.hardware.syncMs = () => syncMs;
    const client = model.client({ ...calls, user: "busy" }).callers(calls.callers, 2000);
    await model.run(2000);
    return { rate: client.goodput(500, 2000) };
  });
}

/** A burst that needs two thirds of its deadline. */
function burst(calls: Calls, count: number): Load {
  return async (seed) => {
    const timeoutMs = (1500 * count) / (await capacityOf({ ...calls, members: follower }, new Model(0.25, seed)));
    const model = new Model(0.25, seed);
    const light = model.client({ ...smallPut, user: "light", members: follower }).offer(5, timeoutMs / 2);
    await model.run(500);
    const client = model.client({ ...calls, user: "import", members: follower, timeoutMs }).callers(count, 0);
    await model.run(timeoutMs + 100);
    return { failures: failures(client), ms: client.latencyMs(1), lightMs: light.latencyMs(1) };
  };
}

/** No sync ends for a while, at 60 % of the capacity. */
function stall(stallMs: number): Load {
  return async (seed) => {
    const rate = 0.6 * (await capacityOf(updates, new Model(0.25, seed)));
    const model = new Model(0.25, seed);
    const client = model.client({ ...updates, user: "busy", timeoutMs: 2000 }).offer(rate, 10_000);
    model.client({ ...smallPut, user: "light" }).offer(2, 10_000);
    await model.run(2000);
    model.hardware.syncMs = () => Math.max(0.5, 2000 + stallMs - model.world.now);
    await model.run(10_000);
    return { refused: client.count("refused"), failedMs: (1000 * failures(client)) / rate };
  };
}

/** Many clients connect at once to a member that is busy. */
async function connectionBurst(seed: number): Promise<Figures> {
  const model = new Model(1, seed);
  model.client({ ...puts, user: "busy", members: leader, connections: 50 }).callers(2000, 3000);
  await model.run(500);
  const client = model.client({ ...connections, user: "new", members: leader, timeoutMs: 2500 }).callers(300, 0);
  await model.run(2600);
  return { failures: failures(client), ms: client.latencyMs(1) };
}

/** A burst on one connection, beside clients that connect for each call. */
async function reconnectingClients(seed: number): Promise<Figures> {
  const model = new Model(1, seed);
  const others = model.client({ ...connections, user: "new", members: leader }).callers(200, 4000);
  await model.run(500);
  const client = model.client({ ...puts, user: "import", members: leader, timeoutMs: 3500 }).callers(10_000, 0);
  await model.run(3600);
  return { failures: failures(client), ms: client.latencyMs(1), connections: others.goodput(500, 4000) };
}

/** A newcomer's first write, beside writers that are all alike. */
async function newcomer(seed: number): Promise<Figures> {
  const model = new Model(1, seed);
  model.client({ kind: "put", bytes: 100_000, user: "busy" }).callers(600, 2500);
  await model.run(2000);
  const client = model.client({ ...smallPut, user: "new", members: leader }).callers(1, 0);
  await model.run(2000);
  return { ms: client.latencyMs(1) };
}

const largePuts: Calls = { kind: "put", bytes: 100_000, callers: 256 };

export const loads: Readonly<Record<string, Load>> = {
  "surge of updates": surge([updates]),
  "surge of updates through a follower": surge([{ ...updates, members: follower }]),
  "surge of updates through the leader": surge([{ ...updates, members: leader }]),
  "surge of updates, 5x once": surge([updates], { factor: 5, attempts: 1 }),
  "surge of updates, 5x": surge([updates], { factor: 5, cores: 0.15 }),
  "surge of updates, closed": surge([updates], { factor: 10, attempts: 0 }),
  "surge of updates on 300 connections": surge([{ ...updates, connections: 100, isAnonymous: true }]),
  "surge of updates on a narrow disk": surge([updates], { cores: 1, diskBytesPerMs: 3000 }),
  "surge of grants": surge([grants], { cores: 0.1 }),
  "surge of puts": surge([puts], { cores: 0.05 }),
  "surge of pages": surge([pages], { cores: 0.15 }),
  "surge of gets": surge([gets], { cores: 0.05 }),
  "surge of sign-ins": surge([signIns]),
  "surge of connections": surge([connections]),
  "surge of all kinds": surge([updates, grants, signIns, pages, connections]),
  "fairness beside small puts": fairness({ ...puts, callers: 1000 }),
  "fairness beside small puts on 200 connections": fairness({ ...puts, callers: 10_000, connections: 200 }),
  "fairness beside large puts": fairness(largePuts),
  "fairness beside large puts through a follower": fairness({ ...largePuts, members: follower }),
  "fairness beside large puts on a narrow disk": fairness(largePuts, ({ hardware }) => {
    hardware.diskBytesPerMs = 25_000;
  }),
  "fairness beside puts between distant members": fairness(
    { kind: "put", bytes: 15_000, callers: 1000 },
    ({ hardware }) => {
      hardware.peerLinkMs = 15;
    },
  ),
  "fairness beside large lists": fairness({ kind: "list", bytes: 4_000_000, callers: 32 }),
  "fairness beside gets": fairness({ ...gets, callers: 2000 }),
  "slow disk, 20 ms": slowDisk(20, 800, 500),
  "slow disk, 120 ms": slowDisk(120, 200, 500),
  "slow disk, 120 ms, small puts": slowDisk(120, 4000, 500, smallPut),
  "slow disk, 120 ms, many puts": slowDisk(120, 600, 500),
  "slow disk, 600 ms": slowDisk(600, 200, 2000),
  "slow disk beside lists": slowDiskBesideLists,
  "saturated with small puts": saturated({ ...puts, callers: 1000 }, 0.5),
  "saturated with small puts of many flows": saturated(
    { ...puts, callers: 2000, connections: 30, isAnonymous: true },
    10,
  ),
  "saturated with large puts": saturated(largePuts, 10),
  "saturated with grants on a slow disk": saturated({ ...grants, callers: 4000, members: leader }, 200),
  "burst of updates": burst(updates, 2000),
  "burst of grants": burst(grants, 10_000),
  "burst of pages": burst(pages, 300),
  "burst of connections": connectionBurst,
  "burst beside reconnecting clients": reconnectingClients,
  "stall of 1.5 s": stall(1500),
  "stall of 3 s": stall(3000),
  newcomer,
};
