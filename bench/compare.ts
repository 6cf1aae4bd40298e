/**
 * Compares CronosDB with BullMQ on redis-server and with beanstalkd, using delayed events.
 *
 *   single   one job per call, against BullMQ with AOF always: see support/single-jobs.ts
 *   publish  batches of 100, due in an hour, without consumers: published/s
 *   drain    everything due at the same moment: fired and acknowledged/s
 *   steady   2,000 events per second: delivery lag
 *   full     publishing at full speed, due in 5 s, while consuming: all of these metrics
 *
 *   --only cronosdb,beanstalkd  the systems to run      --runs 3   the median of this many runs
 *   --loads single              only that load; "batches" runs only the other loads
 *   --scale 0.1                 shorter, not recorded; below 0.1, the events of `full` fall due
 *                               only after publishing has ended
 *
 * Everything runs on one machine, and each load has a fresh server on an empty directory. Events
 * have 256 bytes, three tags and an id for deduplication. The other systems use the fastest of
 * several client settings, determined in advance, and remove finished jobs. Delays are whole
 * seconds, as beanstalkd requires. The benchmark prints Markdown and appends a line to
 * bench/results/compare.jsonl. See redis.ts for the comparison of keys with redis-server and etcd.
 */
import { createRequire } from "node:module";
import { parseArgs } from "node:util";
import { resolveBenchOptions } from "../src/cli/bench/bench-options.ts";
import type { BenchProfile } from "../src/cli/bench/bench-options.ts";
import { findServer, missingServerMessage } from "../test/support/real-server.ts";
import type { ServerName } from "../test/support/real-server.ts";
import { beanstalkdVersion } from "./support/beanstalkd.ts";
import { compareSingleJobs, formatSingleJobComparison } from "./support/compare-single.ts";
import { summarizeBenchResult, measureLoad } from "./support/cronosdb.ts";
import type { LoadOverrides } from "./support/cronosdb.ts";
import { formatMeasurement, medianMeasurements } from "./support/figures.ts";
import type { Measurements } from "./support/figures.ts";
import { formatMachine, describeMachine } from "./support/machine.ts";
import { otherQueues } from "./support/other-queues.ts";
import type { QueueName, TunedQueue } from "./support/other-queues.ts";
import { guarantees } from "./support/queue-guarantees.ts";
import { redisVersion } from "./support/redis.ts";
import { markdownTable, recordResult } from "./support/results.ts";

export const systemLabels = {
  cronosdb: "CronosDB",
  always: "BullMQ, AOF always",
  everysec: "BullMQ, AOF everysec",
  snapshots: "BullMQ, no AOF",
  beanstalkd: "beanstalkd",
} as const satisfies Record<"cronosdb" | QueueName, string>;

export type System = keyof typeof systemLabels;

/** The systems that, like CronosDB, acknowledge a publish only after it is on disk. */
const rivals: readonly (readonly [QueueName, string])[] = [
  ["always", "ahead of BullMQ"],
  ["beanstalkd", "ahead of beanstalkd"],
];

type LoadName = "publish" | "drain" | "steady" | "full";

interface Load {
  readonly profile: BenchProfile;
  readonly options: LoadOverrides;
}

/** The rows of the table. `better` says whether higher or lower values are better. */
const rows: readonly {
  readonly what: string;
  readonly load: LoadName;
  readonly figure: string;
  readonly better?: "more" | "less";
}[] = [
  { what: "published/s", load: "publish", figure: "publishedPerSecond", better: "more" },
  { what: "p99 of a call of 100, ms", load: "publish", figure: "callP99Ms", better: "less" },
  { what: "fired + acked/s", load: "drain", figure: "ackedPerSecond", better: "more" },
  { what: "lag at 2,000/s, p50 ms", load: "steady", figure: "lagP50Ms", better: "less" },
  { what: "lag at 2,000/s, p99 ms", load: "steady", figure: "lagP99Ms", better: "less" },
  { what: "full load: published/s", load: "full", figure: "publishedPerSecond", better: "more" },
  { what: "full load: fired + acked/s", load: "full", figure: "ackedPerSecond", better: "more" },
  { what: "full load: lag p50, ms", load: "full", figure: "lagP50Ms", better: "less" },
  { what: "full load: lag p99, ms", load: "full", figure: "lagP99Ms", better: "less" },
  { what: "drain: lost, early, twice, refused", load: "drain", figure: "wrong" },
  { what: "full load: lost, early, twice, refused", load: "full", figure: "wrong" },
];

const lagNote =
  "beanstalkd delays a job by whole seconds from the put. The delays here are such; it meets any " +
  "other due time up to 1 s late.";

/** Returns the workloads with their length multiplied by `scale`. Delays stay whole seconds. */
export function comparisonWorkloads(scale: number): Readonly<Record<LoadName, Load>> {
  const seconds = (count: number): number => Math.max(200, Math.round(count * 1000 * scale));
  const delay = (count: number): number => Math.max(1, Math.round(count * scale)) * 1000;
  const events = Math.max(1000, Math.round(1000 * scale) * 100);
  // All systems get the same number of publishers, since latency grows with that number.
  const few = { publishers: 10 };
  return {
    publish: {
      profile: "harness",
      options: { ...few, delayMs: 3_600_000, durationMs: seconds(10), subscribers: 0 },
    },
    drain: { profile: "drain", options: { ...few, events, delayMs: delay(20) } },
    steady: {
      profile: "lag",
      options: { ...few, rate: 2000, batch: 10, delayMs: delay(1), durationMs: seconds(15) },
    },
    full: {
      profile: "harness",
      options: { ...few, delayMs: delay(5), durationMs: seconds(15) },
    },
  };
}

/** Returns the queue with the client settings that publish and consume events fastest. */
async function fastest(
  name: QueueName,
  { scale, tries = Infinity }: CompareOptions,
): Promise<TunedQueue> {
  const events = Math.max(1000, Math.round(200 * scale) * 100);
  const options = resolveBenchOptions("drain", { events, delayMs: Math.max(200, 3000 * scale) });
  const queues = otherQueues[name].slice(0, tries);
  const tried = new Map<TunedQueue, number>();
  for (const queue of queues.length === 1 ? [] : queues) {
    const { published, delivered } = await queue.run(options);
    tried.set(queue, events / published.perSecond + events / delivered.perSecond);
  }
  const timeOf = (queue: TunedQueue): number => tried.get(queue) ?? Infinity;
  return queues.reduce((best, next) => (timeOf(next) < timeOf(best) ? next : best));
}

export interface CompareOptions {
  readonly runs: number;
  readonly scale: number;
  /** The number of client settings to try for each other system. The default is all. */
  readonly tries?: number;
}

export interface Comparison {
  readonly systems: readonly System[];
  readonly runs: number;
  readonly scale: number;
  readonly loads: ReturnType<typeof comparisonWorkloads>;
  /** The client settings that were chosen for the other systems. */
  readonly tunings: Readonly<Partial<Record<System, TunedQueue["tuning"]>>>;
  readonly figures: Readonly<Record<LoadName, SystemFigures>>;
}

type SystemFigures = Readonly<Partial<Record<System, Measurements>>>;

/** Runs each workload on the systems alternately, so that machine noise affects them equally. */
export async function compareQueues(
  names: readonly System[],
  options: CompareOptions,
): Promise<Comparison> {
  const { runs, scale } = options;
  const all = comparisonWorkloads(scale);
  const queues: Partial<Record<System, TunedQueue>> = {};
  for (const name of names) {
    if (name !== "cronosdb") queues[name] = await fastest(name, options);
  }
  const measure = async (load: Load): Promise<SystemFigures> => {
    const found = names.map((name) => ({ name, runs: [] as Measurements[] }));
    for (let run = 0; run < runs; run++) {
      for (const each of found) each.runs.push(await runOne(load, queues[each.name]));
    }
    return Object.fromEntries(found.map((each) => [each.name, medianMeasurements(each.runs)]));
  };
  const figures = {
    publish: await measure(all.publish),
    drain: await measure(all.drain),
    steady: await measure(all.steady),
    full: await measure(all.full),
  };
  const tunings = Object.fromEntries(
    Object.entries(queues).map(([name, { tuning }]) => [name, tuning]),
  );
  return { systems: names, runs, scale, loads: all, tunings, figures };
}

/** Runs a workload on `queue`, or on CronosDB if `queue` is undefined. */
async function runOne(
  { profile, options }: Load,
  queue: TunedQueue | undefined,
): Promise<Measurements> {
  if (queue === undefined) return measureLoad(profile, options);
  return summarizeBenchResult(await queue.run(resolveBenchOptions(profile, options)));
}

/** Formats the result tables. The last columns compare CronosDB with equally durable systems. */
export function formatComparison({ systems: names, figures }: Comparison): string {
  const value = (name: System, { load, figure }: (typeof rows)[number]): number =>
    figures[load][name]?.[figure] ?? 0;
  const ahead = rivals.filter(([name]) => names.includes("cronosdb") && names.includes(name));
  const ratio = (name: System, row: (typeof rows)[number]): string => {
    const ours = value("cronosdb", row);
    const theirs = value(name, row);
    if (row.better === undefined) return "";
    return `${formatMeasurement(row.better === "more" ? ours / theirs : theirs / ours)} ×`;
  };
  const head = ["", ...names.map((name) => systemLabels[name]), ...ahead.map(([, title]) => title)];
  const body = rows.map((row) => [
    row.what,
    ...names.map((name) => formatMeasurement(value(name, row))),
    ...ahead.map(([name]) => ratio(name, row)),
  ]);
  const note = names.includes("beanstalkd") ? [lagNote] : [];
  return [markdownTable([head, ...body]), ...note, markdownTable(guarantees)].join("\n\n");
}

function versions(names: readonly System[]): Readonly<Record<string, string>> {
  const require = createRequire(import.meta.url);
  const version = (name: string): string =>
    (require(`${name}/package.json`) as { readonly version: string }).version;
  const servers = new Set(names.map(serverOf));
  const bullmq = { bullmq: version("bullmq"), ioredis: version("ioredis") };
  return {
    ...(servers.has("redis-server") && { redis: redisVersion(), ...bullmq }),
    ...(servers.has("beanstalkd") && { beanstalkd: beanstalkdVersion() }),
  };
}

/** The server that must be installed for a system. */
function serverOf(name: System): ServerName | undefined {
  if (name === "cronosdb") return undefined;
  return name === "beanstalkd" ? "beanstalkd" : "redis-server";
}

/** Parses a comma-separated list of systems. Returns an error text if one is unknown or missing. */
export function parseSystemList(list: string): readonly System[] | string {
  const all = Object.keys(systemLabels) as System[];
  const wanted = list.split(",");
  const unknown = wanted.find((name) => !(name in systemLabels));
  if (unknown !== undefined) return `No system ${unknown}: it is one of ${all.join(", ")}`;
  const names = all.filter((name) => wanted.includes(name));
  const missing = names.map(serverOf).find((name) => name && findServer(name) === undefined);
  if (missing === undefined) return names;
  return `${missingServerMessage(missing)}; --only compares without it`;
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      only: { type: "string", default: Object.keys(systemLabels).join(",") },
      runs: { type: "string", default: "1" },
      scale: { type: "string", default: "1" },
      loads: { type: "string" },
    },
  });
  const isKnown = [undefined, "single", "batches"].includes(values.loads);
  const wrong = `No loads ${values.loads}: --loads is single or batches`;
  const names = isKnown ? parseSystemList(values.only) : wrong;
  if (typeof names === "string") {
    console.error(names);
    process.exitCode = 1;
    return;
  }
  const where = { machine: describeMachine(), versions: versions(names) };
  const options = { runs: Number(values.runs), scale: Number(values.scale) };
  const text = Object.entries(where.versions).map(([name, version]) => `; ${name} ${version}`);
  console.log(`${formatMachine(where.machine)}${text.join("")}; median of ${options.runs}\n`);
  const hasBoth = names.includes("cronosdb") && names.includes("always");
  const single =
    hasBoth && values.loads !== "batches" ? await compareSingleJobs(options) : undefined;
  if (single !== undefined) console.log(`${formatSingleJobComparison(single)}\n`);
  const result = values.loads === "single" ? undefined : await compareQueues(names, options);
  if (result !== undefined) console.log(formatComparison(result));
  if (options.scale === 1) recordResult("compare", { ...where, ...options, ...result, single });
}

if (process.argv[1] === import.meta.filename) await main();
