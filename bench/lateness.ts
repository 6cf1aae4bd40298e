/**
 * Measures how late jobs are beside each kind of heavy work.
 *
 *   npm run bench -- lateness [--only KEYS] [--scale 0.1] [--clients 1] [--checkout PATH]
 *
 * A worker in its own process handles 100 due jobs a second, while one client, and then ten, repeat
 * the work for at least three seconds. The work that uses Redis commands also runs on redis-server,
 * beside BullMQ's jobs. support/heavy-work.ts has the kinds and their sizes.
 *
 * `median` and `p99` count the time for which the server's main thread ran while a job was due. The
 * `clock` columns count all time. `work` is the server's processor time for one call of the work.
 *
 * With `--payments`, each job commits a transaction on a shared counter, and is late until its end.
 *
 * With `--follower`, the work runs on the leader of two nodes. The worker connects to the follower,
 * whose health and metrics are read twice a second. The figures count the follower's processor time.
 *
 * `--beside PATH [--runs 3] [--calls 12]` compares only `work` with another checkout, alternately and
 * without jobs, since a server that delays jobs also spends less time on them. Both make the same number
 * of calls, so that they warm up alike and store the same data. The first call is not counted, and
 * the background work after the last one is.
 * Release 0.2.0 accepts the large MSET only with CRONOS_COMMAND_MAX_ITEMS=0 in the environment.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Redis } from "ioredis";
import { MongoClient } from "mongodb";
import { must } from "../src/base/assert.ts";
import { connect } from "../src/index.ts";
import { longLeaseFlags } from "../test/support/cluster-deadlines.ts";
import { NatsCluster } from "../test/support/nats-cluster.ts";
import { findServer, missingServerMessage } from "../test/support/real-server.ts";
import { ServerCluster } from "../test/support/server-cluster.ts";
import { checkoutAt, thisCheckout } from "./support/checkout.ts";
import { withServer } from "./support/cronosdb.ts";
import { formatMeasurement, medianMeasurements } from "./support/figures.ts";
import type { Measurements } from "./support/figures.ts";
import { heavyWork } from "./support/heavy-work.ts";
import type { HeavyClient, HeavyWork } from "./support/heavy-work.ts";
import { latenessDuring } from "./support/lateness-probe.ts";
import type { LatenessWorkerOptions } from "./support/lateness-worker.ts";
import { cpuMs, cpuPercent } from "./support/process-usage.ts";
import { withRedisProcess } from "./support/redis.ts";

/** A server is quiet if it uses less than this share of a core for this long. */
const QUIET_PERCENT = 10;
const QUIET_MS = 300;
const QUIET_CHECKS_MAX = 200;
const MONITOR_MS = 500;

export interface LatenessOptions {
  readonly scale: number;
  readonly clientCounts: readonly number[];
  readonly durationMs: number;
  readonly checkout: string;
  /** Makes this many calls without jobs, and measures only their cost. */
  readonly calls?: number;
  readonly pays?: boolean;
}

interface Target extends Omit<LatenessWorkerOptions, "queue"> {
  readonly respPort: number;
  readonly others: Pick<HeavyClient, "mongo" | "db" | "http">;
}

type Addresses = Readonly<Partial<Record<"grpc" | "http" | "resp" | "mongo", string | null>>>;

export function latenessOnCronosDb(work: HeavyWork, options: LatenessOptions) {
  return withServer(
    ({ pid, ready }) => measureOn(work, { heavy: ready, pid, server: must(ready.grpc) }, options),
    options.checkout,
    ["--mongo-addr", "127.0.0.1:0"],
  );
}

export async function latenessOnFollower(work: HeavyWork, options: LatenessOptions, nats: string) {
  const nodes = { count: 2, flags: longLeaseFlags, hasMongo: true };
  const cluster = await ServerCluster.start(await NatsCluster.start(nats), nodes);
  const stop = new AbortController();
  let monitoring: Promise<void> | undefined;
  try {
    const leader = await cluster.settled();
    const { pid, ready } = must(cluster.followers(leader)[0]);
    monitoring = monitor(ready.http, stop.signal);
    const heavy = { ...leader.ready, mongo: leader.mongoAddress };
    return await measureOn(work, { heavy, pid, server: ready.grpc }, options);
  } finally {
    stop.abort();
    await Promise.resolve(monitoring).finally(() => cluster.close());
  }
}

/** Makes the requests of a load balancer and of Prometheus. */
async function monitor(address: string, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    for (const path of ["health", "metrics"])
      await (await fetch(`http://${address}/${path}`)).text();
    await sleep(MONITOR_MS);
  }
}

/** The heavy work uses the addresses in `heavy`, and the worker uses `server`. */
async function measureOn(
  work: HeavyWork,
  { heavy, ...worker }: { readonly heavy: Addresses } & Pick<Target, "pid" | "server">,
  options: LatenessOptions,
): Promise<Measurements[]> {
  const db = await connect(must(heavy.grpc));
  const mongo = await MongoClient.connect(`mongodb://${heavy.mongo}`);
  const others = { db, mongo: mongo.db("bench"), http: must(heavy.http) };
  const respPort = Number(must(heavy.resp).split(":").at(-1));
  try {
    return await measureAll(work, { ...worker, respPort, others, pays: options.pays }, options);
  } finally {
    await Promise.all([db.close(), mongo.close()]);
  }
}

export function latenessOnRedis(work: HeavyWork, options: LatenessOptions) {
  return withRedisProcess("always", ({ pid, port }) => {
    const others = {} as Target["others"];
    return measureAll(work, { pid, server: port, respPort: port, others }, options);
  });
}

async function measureAll(
  work: HeavyWork,
  target: Target,
  options: LatenessOptions,
): Promise<Measurements[]> {
  const sized = (size: number): number => Math.ceil(size * options.scale);
  const clients = Array.from({ length: Math.max(...options.clientCounts) }, () => {
    return { ...target.others, sized, redis: new Redis(target.respPort, "127.0.0.1") };
  });
  try {
    await work.prepare?.(must(clients[0]));
    const { calls } = options;
    if (calls !== undefined)
      return [{ workMs: await costOfCalls(work, target.pid, { client: must(clients[0]), calls }) }];
    const all: Measurements[] = [];
    for (const count of options.clientCounts) {
      const load = { clients: clients.slice(0, count), durationMs: options.durationMs };
      all.push({ clients: count, ...(await measure(work, target, load)) });
    }
    return all;
  } finally {
    for (const { redis } of clients) redis.disconnect();
  }
}

interface Load {
  readonly clients: readonly HeavyClient[];
  readonly durationMs: number;
}

async function measure(
  work: HeavyWork,
  { pid, server, pays }: Target,
  load: Load,
): Promise<Measurements> {
  let workMs = 0;
  const lateness = await latenessDuring(
    { pid, server, pays, queue: `due-${load.clients.length}` },
    async () => {
      workMs = await repeatWork(work, pid, load);
    },
  );
  return { ...lateness, workMs };
}

/** Returns the server's processor time for one call. */
async function repeatWork(
  work: HeavyWork,
  pid: number,
  { clients, durationMs }: Load,
): Promise<number> {
  const end = performance.now() + durationMs;
  const cpuBefore = cpuMs(pid);
  let calls = 0;
  const repeat = async (client: HeavyClient): Promise<void> => {
    // Every client makes a call, even if the others' arguments took all the time to build.
    do await work.run(client, `${clients.length}x${calls++}`);
    while (performance.now() < end);
  };
  await Promise.all(clients.map(repeat));
  return (cpuMs(pid) - cpuBefore) / calls;
}

/** Returns the server's processor time for one call, including the flushes that follow it. */
async function costOfCalls(
  work: HeavyWork,
  pid: number,
  { client, calls }: { readonly client: HeavyClient; readonly calls: number },
): Promise<number> {
  // Otherwise the flush of the prepared rows counts as work, if it happens to come later.
  await work.run(client, "first");
  const cpuBefore = await cpuMsWhenQuiet(pid);
  for (let call = 0; call < calls; call++) await work.run(client, String(call));
  return ((await cpuMsWhenQuiet(pid)) - cpuBefore) / calls;
}

async function cpuMsWhenQuiet(pid: number): Promise<number> {
  for (let checks = 0; checks < QUIET_CHECKS_MAX; checks++)
    if ((await cpuPercent(pid, QUIET_MS)) < QUIET_PERCENT) return cpuMs(pid);
  throw new Error(`The server is still busy after ${QUIET_CHECKS_MAX * QUIET_MS} ms`);
}

/** Returns the median cost of the work in this checkout and in `other`. */
async function compareWork(
  work: HeavyWork,
  { other, runs, ...options }: LatenessOptions & { other: string; runs: number },
): Promise<Measurements> {
  const costIn = async (checkout: string): Promise<number> => {
    const alone = { ...options, checkout, clientCounts: [1] };
    return must((await latenessOnCronosDb(work, alone))[0]?.["workMs"]);
  };
  const all: Measurements[] = [];
  for (let run = 0; run < runs; run++) {
    const [own, theirs] = [await costIn(options.checkout), await costIn(other)];
    all.push({ own, theirs, ratio: own / theirs });
  }
  return medianMeasurements(all);
}

const columns = {
  clients: "clients",
  medianMs: "median",
  p99Ms: "p99",
  clockMedianMs: "clock median",
  clockP99Ms: "clock p99",
  workMs: "work",
};

function printRow(name: string, cells: readonly string[]): void {
  process.stdout.write(`${name.padEnd(24)}${cells.map((cell) => cell.padStart(14)).join("")}\n`);
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      only: { type: "string", multiple: true },
      scale: { type: "string", default: "1" },
      clients: { type: "string", multiple: true, default: ["1", "10"] },
      checkout: { type: "string", default: thisCheckout },
      beside: { type: "string" },
      payments: { type: "boolean", default: false },
      follower: { type: "boolean", default: false },
      runs: { type: "string", default: "1" },
      calls: { type: "string", default: "12" },
    },
  });
  const options = {
    scale: Number(values.scale),
    clientCounts: values.clients.map(Number),
    durationMs: 3000,
    checkout: checkoutAt(values.checkout),
    pays: values.payments,
  };
  const chosen = heavyWork.filter(({ name }) => values.only?.includes(name) ?? true);
  if (values.beside !== undefined) {
    const counts = { runs: Number(values.runs), calls: Number(values.calls) };
    const both = { ...options, ...counts, other: checkoutAt(values.beside) };
    printRow("work (times in ms)", ["this", "other", "ratio"]);
    for (const work of chosen.filter(({ name }) => name !== "nothing")) {
      const cells = await compareWork(work, both).then(
        (figures) => Object.values(figures).map((each) => formatMeasurement(each)),
        // An earlier release lacks some kinds of work, such as PromQL.
        (error: unknown) => [`failed: ${String(error)}`],
      );
      printRow(work.name, cells);
    }
    return;
  }
  const print = (name: string, rows: readonly Measurements[]): void => {
    const cellsOf = (row: Measurements) => Object.keys(columns).map((key) => row[key]?.toFixed(0));
    for (const row of rows) printRow(name, cellsOf(row).map(String));
  };
  printRow("beside (times in ms)", Object.values(columns));
  if (values.follower) {
    const nats = findServer("nats-server");
    if (nats === undefined) throw new Error(missingServerMessage("nats-server"));
    for (const work of chosen) print(work.name, await latenessOnFollower(work, options, nats));
    return;
  }
  for (const work of chosen) {
    print(work.name, await latenessOnCronosDb(work, options));
    if (work.isRedis && !options.pays)
      print("  BullMQ on Redis", await latenessOnRedis(work, options));
  }
}

if (process.argv[1] === import.meta.filename) await main();
