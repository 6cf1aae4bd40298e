/**
 * Compares keys, ordered maps and transactions with redis-server and etcd on one machine.
 *
 * The client is redis-benchmark: 50 connections, values of 64 bytes, a million keys, and a pipeline
 * depth of 1 or 16. Each group of loads starts new servers and fills them with its first command:
 *
 *   strings   GET, SET, MSET of ten keys; transactions of two reads and two writes
 *   maps      ZGET and ZSET on an ordered map, against GET and SET, as Redis has no such map
 *   hashes, counters, expiring   HSET, INCR, SET with EX
 *   large     SET with ten million keys
 *   lists, sets, sorted   LPUSH, LPOP, SADD, ZADD and ZPOPMIN on one key
 *   queues    LPUSH and RPOP on a new list, on a list that ten million elements have passed
 *             through, and on a list that holds ten million
 *   bullmq    BullMQ jobs, added one by one and then handled
 *
 *   --runs 5  number of rounds    --only strings,large    --scale 0.1  shorter, not recorded
 *
 * Every acknowledged write is durable: redis-server runs with `appendfsync always`, and etcd with
 * its defaults. The servers alternate in each round, so that machine noise affects them equally,
 * and the table shows medians. "us" is the server's processor time per command over all threads,
 * which is the metric least affected by other programs. etcd runs last, if it is installed. The
 * benchmark prints Markdown and appends a line to bench/results/redis.jsonl.
 */
import { parseArgs } from "node:util";
import { runBullmqJobs } from "./support/bullmq-jobs.ts";
import { withServer } from "./support/cronosdb.ts";
import { etcdPuts, etcdTransactions, withEtcd } from "./support/etcd.ts";
import { formatMeasurement, medianMeasurements } from "./support/figures.ts";
import type { Measurements } from "./support/figures.ts";
import { residentMb } from "./support/process-usage.ts";
import { formatMachine, describeMachine } from "./support/machine.ts";
import {
  randomKeyTemplate,
  sampleValue,
  clientCount,
  runRedisBenchmark,
} from "./support/redis-benchmark.ts";
import type { Target } from "./support/redis-benchmark.ts";
import { redisVersion, withRedisProcess } from "./support/redis.ts";
import { runTransactions } from "./support/resp-load.ts";
import type { Dialect } from "./support/resp-load.ts";
import { markdownTable, recordResult } from "./support/results.ts";

const transactionConnections = 32;

type Command = readonly [string, ...string[]];

interface Case {
  readonly what: string;
  readonly depth: number;
  readonly requests: number;
  readonly command: Command | typeof runBullmqJobs;
  /** The command to send to redis-server, if it differs. */
  readonly theirs?: Command;
  /** The target throughput, as a fraction of redis-server's. */
  readonly bar?: number;
}

const get: Command = ["GET", randomKeyTemplate];
const set: Command = ["SET", randomKeyTemplate, sampleValue];
const zget: Command = ["ZGET", randomKeyTemplate];
const zset: Command = ["ZSET", randomKeyTemplate, sampleValue];
const mset: Command = [
  "MSET",
  ...Array.from({ length: 10 }, () => [randomKeyTemplate, sampleValue]).flat(),
];
const hset: Command = ["HSET", "hash", randomKeyTemplate, sampleValue];

interface Group {
  readonly keys?: number;
  /** The loads that fill the servers. By default, the first case runs once per key. */
  readonly fill?: readonly Case[];
  readonly cases: readonly [Case, ...Case[]];
}

function atBothDepths(what: string, command: Command, bars = [0.45, 0.45]): [Case, Case] {
  const [pipelined = 0, single = 0] = bars;
  return [
    // This many requests span one or two memtable flushes.
    { what, depth: 16, requests: 1_000_000, command, bar: pipelined },
    { what, depth: 1, requests: 100_000, command, bar: single },
  ];
}

function ofCollection(command: Command, requests = 1_000_000): [Case, Case] {
  const [pipelined, single] = atBothDepths(command[0], command, [0.35, 0.6]);
  return [{ ...pipelined, requests }, single];
}

function ofQueue(key: string): [Case, Case] {
  const size = { depth: 16, requests: 500_000 };
  return [
    { what: `LPUSH, ${key} list`, ...size, command: ["LPUSH", key, sampleValue] },
    { what: `RPOP, ${key} list`, ...size, command: ["RPOP", key] },
  ];
}

/**
 * Returns the loads that fill the lists. "used" keeps some elements, as an empty list is deleted.
 */
function queuesFill(): Case[] {
  const hundred = Array.from({ length: 100 }, () => sampleValue);
  const million = (...command: Command): Case => ({ what: "", depth: 1, requests: 1e4, command });
  const push = (key: string): Case => million("LPUSH", key, ...hundred);
  const round = [push("used"), million("RPOP", "used", "100"), push("long")];
  return [million("LPUSH", "used", sampleValue), ...Array.from({ length: 10 }, () => round).flat()];
}

const jobs: Case = { what: "BullMQ", depth: 1, requests: 20_000, command: runBullmqJobs, bar: 0.5 };

const groups: Readonly<Record<string, Group>> = {
  strings: {
    cases: [
      ...atBothDepths("SET", set, [0.6, 0.8]),
      ...atBothDepths("GET", get, [0.45, 0.85]),
      { what: "MSET (10 keys)", depth: 1, requests: 60_000, command: mset, bar: 0.45 },
    ],
  },
  maps: {
    cases: [
      { what: "ZSET", depth: 16, requests: 600_000, command: zset, theirs: set },
      { what: "ZGET", depth: 16, requests: 600_000, command: zget, theirs: get },
    ],
  },
  hashes: { cases: atBothDepths("HSET", hset) },
  counters: { cases: atBothDepths("INCR", ["INCR", randomKeyTemplate]) },
  expiring: { cases: atBothDepths("SET with expiry", [...set, "EX", "3600"]) },
  large: {
    keys: 10_000_000,
    cases: [{ what: "SET, ten million keys", depth: 16, requests: 1_000_000, command: set }],
  },
  lists: { cases: [...ofCollection(["LPUSH", "l", sampleValue]), ...ofCollection(["LPOP", "l"])] },
  sets: { cases: ofCollection(["SADD", "s", randomKeyTemplate]) },
  sorted: {
    // There are fewer pops than ZADDs, because most ZADDs update an existing member.
    cases: [
      ...ofCollection(["ZADD", "z", "__rand_int__", randomKeyTemplate], 600_000),
      ...ofCollection(["ZPOPMIN", "z"], 200_000),
    ],
  },
  queues: {
    fill: queuesFill(),
    cases: [...ofQueue("new"), ...ofQueue("used"), ...ofQueue("long")],
  },
  bullmq: { fill: [jobs], cases: [jobs] },
};

export interface RedisBenchOptions {
  readonly runs: number;
  readonly scale: number;
  /** The names of the groups to run. The default is all. */
  readonly only?: readonly string[] | undefined;
}

export interface RedisBenchRow {
  readonly what: string;
  readonly bar?: number;
  readonly ours: Measurements;
  readonly theirs: Measurements;
}

export interface RedisBenchResult extends RedisBenchOptions {
  readonly rows: readonly RedisBenchRow[];
  /** The throughput of etcd's puts and transactions, or undefined if it is not installed. */
  readonly etcd: { readonly puts: Measurements; readonly transactions: Measurements } | undefined;
}

export async function benchRedis(options: RedisBenchOptions): Promise<RedisBenchResult> {
  const rows: RedisBenchRow[] = [];
  let transactions: RedisBenchRow | undefined;
  for (const name of options.only ?? Object.keys(groups)) {
    const group = groups[name];
    if (!group) throw new Error(`Unknown group ${name}: expected ${Object.keys(groups).join()}`);
    await withServer((server) => {
      const ours = { pid: server.pid, port: Number(server.ready.resp?.split(":").at(-1)) };
      return withRedisProcess("always", async (theirs) => {
        rows.push(...(await benchGroup({ ours, theirs }, group, options)));
        if (name === "strings") transactions = await benchTransactions({ ours, theirs }, options);
      });
    });
  }
  if (transactions === undefined) return { ...options, rows, etcd: undefined };
  rows.push(transactions);
  const durationMs = 5000 * options.scale;
  const etcd = await withEtcd(async (call) => {
    const puts = await etcdPuts(call, { clients: clientCount, durationMs });
    const load = { clients: transactionConnections, durationMs };
    return { puts, transactions: await etcdTransactions(call, load) };
  });
  return { ...options, rows, etcd };
}

interface Servers {
  readonly ours: Target;
  readonly theirs: Target;
}

const sides = ["ours", "theirs"] as const;

async function benchGroup(
  servers: Servers,
  { keys = 1_000_000, cases, fill = [{ ...cases[0], depth: 64, requests: keys }] }: Group,
  { runs, scale }: RedisBenchOptions,
): Promise<RedisBenchRow[]> {
  const load = async (side: keyof Servers, each: Case): Promise<Measurements> => {
    const command = side === "ours" ? each.command : (each.theirs ?? each.command);
    const requests = Math.max(clientCount * each.depth, Math.round(each.requests * scale));
    const figures = await (typeof command === "function"
      ? command(servers[side], requests)
      : runRedisBenchmark(servers[side], { ...each, command, requests, keys }));
    return { ...figures, memoryMb: residentMb(servers[side].pid).own };
  };
  for (const side of sides) for (const each of fill) await load(side, each);
  const loads = cases.map((each) => ({
    each,
    ours: [] as Measurements[],
    theirs: [] as Measurements[],
  }));
  for (let run = 0; run < runs; run++) {
    for (const figures of loads) {
      for (const side of sidesOf(run)) figures[side].push(await load(side, figures.each));
    }
  }
  return loads.map(({ each: { what, depth, bar }, ...figures }) => ({
    what: `${what}, depth ${depth}`,
    ...(bar === undefined ? {} : { bar }),
    ...medians(figures),
  }));
}

async function benchTransactions(
  servers: Servers,
  { runs, scale }: RedisBenchOptions,
): Promise<RedisBenchRow> {
  const figures = { ours: [] as Measurements[], theirs: [] as Measurements[] };
  for (let run = 0; run < runs; run++) {
    for (const side of sidesOf(run)) {
      figures[side].push(await transact(servers[side], dialects[side], 4000 * scale));
    }
  }
  return { what: `transactions, ${transactionConnections}`, ...medians(figures) };
}

function sidesOf(run: number): readonly (keyof Servers)[] {
  return run % 2 === 0 ? sides : sides.toReversed();
}

const dialects = { ours: "cronosdb", theirs: "redis" } as const satisfies Record<string, Dialect>;

function transact(target: Target, dialect: Dialect, durationMs: number): Promise<Measurements> {
  const { port } = target;
  return runTransactions({ port, connections: transactionConnections, durationMs }, dialect);
}

function medians(figures: { readonly ours: Measurements[]; readonly theirs: Measurements[] }) {
  return { ours: medianMeasurements(figures.ours), theirs: medianMeasurements(figures.theirs) };
}

/** Formats the result as Markdown tables. */
export function formatRedisBench({ rows, etcd }: RedisBenchResult): string {
  const head = ["", "CronosDB/s", "redis-server/s", "ratio", "bar", "p99 ms", "us", "MB"];
  const pair = (row: RedisBenchRow, name: string): string => {
    const ours = row.ours[name];
    const theirs = row.theirs[name];
    if (ours === undefined || theirs === undefined) return "";
    return `${formatMeasurement(ours)}, ${formatMeasurement(theirs)}`;
  };
  const body = rows.map((row) => {
    const ours = row.ours["perSecond"] ?? 0;
    const theirs = row.theirs["perSecond"] ?? 0;
    const bar = row.bar === undefined ? "" : `≥ ${row.bar}`;
    const figures = [ours, theirs].map(formatMeasurement);
    const ratio = (ours / theirs).toFixed(2);
    const pairs = ["p99Ms", "cpuUs", "memoryMb"].map((name) => pair(row, name));
    return [row.what, ...figures, ratio, bar, ...pairs];
  });
  const last = rows.at(-1);
  if (last?.ours["conflicts"] === undefined) return markdownTable([head, ...body]);
  const conflicts = `Conflicts: ${last.ours["conflicts"]} of CronosDB's transactions`;
  return [markdownTable([head, ...body]), `${conflicts}.`, formatEtcd(etcd, rows)].join("\n\n");
}

function formatEtcd(etcd: RedisBenchResult["etcd"], rows: RedisBenchResult["rows"]): string {
  if (etcd === undefined) return "etcd is not installed (etcd-server in Debian): left out.";
  const puts = rows.find(({ what }) => what === "SET, depth 1")?.ours["perSecond"] ?? 0;
  const transactions = rows.at(-1)?.ours["perSecond"] ?? 0;
  const theirs = { puts: etcd.puts["perSecond"] ?? 0, tx: etcd.transactions["perSecond"] ?? 0 };
  const line = (what: string, a: number, b: number): string[] => {
    return [what, formatMeasurement(a), formatMeasurement(b), (a / b).toFixed(1)];
  };
  return markdownTable([
    ["", "CronosDB/s", "etcd/s", "ratio"],
    line(`durable puts, ${clientCount} clients`, puts, theirs.puts),
    line(`transactions, ${transactionConnections}`, transactions, theirs.tx),
  ]);
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({
    options: {
      runs: { type: "string", default: "5" },
      only: { type: "string" },
      scale: { type: "string", default: "1" },
    },
  });
  const where = { machine: describeMachine(), versions: { redis: redisVersion() } };
  const only = values.only?.split(",");
  const result = await benchRedis({ runs: Number(values.runs), scale: Number(values.scale), only });
  const run = `redis ${where.versions.redis}; medians of ${result.runs}`;
  console.log(`${formatMachine(where.machine)}; ${run}\n`);
  console.log(formatRedisBench(result));
  if (result.scale === 1) recordResult("redis", { ...where, ...result });
}
