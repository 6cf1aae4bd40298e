/**
 * Measures the events model against its targets: npm run bench -- events [name ...]
 *
 *   harness  30 closed loops of batches of 100, due in 5 s, one acking subscriber, 30 s
 *   drain    500,000 events due at the same moment
 *   lag      20,000 events a second; idle: 20 a second
 *   library  publishBatch of 100 in the process that opened the database
 *   single   unary Publish over 20 connections; stream: PublishStream
 *   work     a consumer that acknowledges single events: embedded and over connect(), with and
 *            without awaiting each acknowledgement
 *   start    the time from process start to ready, on an empty directory
 *   rest     processor and memory use of a server without clients
 *   pending  a million pending events: memory, ready after kill -9 (bench/pending.ts)
 *
 *   --runs 3                       the median of this many runs
 *   --scale 0.1                    shorter, not recorded; --quick means --scale 0.05
 *   --beside /path/to/a/checkout   also measures the server and library of another built checkout,
 *                                  alternately, so that machine noise affects both
 *
 * Each case starts a server with default settings on an empty directory, and the load comes from
 * another process. The benchmark prints Markdown and appends a line to bench/results/events.jsonl.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { ServerProcess } from "../test/support/server-process.ts";
import { benchPending } from "./pending.ts";
import { checkoutAt, serverProgram, thisCheckout } from "./support/checkout.ts";
import type { Checkout } from "./support/checkout.ts";
import { measureLoad, withDirectory, withServer } from "./support/cronosdb.ts";
import type { LoadOverrides } from "./support/cronosdb.ts";
import { formatMeasurement, medianMeasurements } from "./support/figures.ts";
import type { Measurements } from "./support/figures.ts";
import { measureLibrary } from "./support/library-load.ts";
import { commitOf, formatMachine, describeMachine } from "./support/machine.ts";
import { cpuMs, cpuPercent, rssMb } from "./support/process-usage.ts";
import { markdownTable, recordResult } from "./support/results.ts";
import { measureWork } from "./support/work-load.ts";

const quickScale = 0.05;

/** A reported metric and its optional target. */
interface MetricTarget {
  readonly figure: string;
  readonly what: string;
  readonly atLeast?: number;
  readonly atMost?: number;
}

interface Case {
  readonly bars: readonly MetricTarget[];
  /** Runs the case. A `scale` below 1 shortens it. */
  measure(scale: number, checkout: Checkout): Promise<Measurements>;
}

const nothingWrong: MetricTarget = {
  figure: "wrong",
  what: "lost, early, twice or refused",
  atMost: 0,
};

const cases = {
  harness: {
    bars: [
      { figure: "publishedPerSecond", what: "published/s", atLeast: 100_000 },
      { figure: "callP99Ms", what: "p99 of a call, ms", atMost: 74 },
      nothingWrong,
    ],
    measure: (scale, checkout) => measureLoad("harness", times(30, scale), checkout),
  },
  drain: {
    bars: [{ figure: "ackedPerSecond", what: "fired, delivered, acked/s", atLeast: 50_000 }],
    measure: (scale, checkout) => {
      const events = Math.round(500_000 * scale);
      return measureLoad("drain", { events, delayMs: ms(10, scale) }, checkout);
    },
  },
  lag: {
    bars: [{ figure: "lagP99Ms", what: "due to received at 20,000/s, p99 ms", atMost: 20 }],
    measure: (scale, checkout) => measureLoad("lag", { durationMs: ms(20, scale) }, checkout),
  },
  idle: {
    bars: [{ figure: "lagP99Ms", what: "due to received at 20/s, p99 ms", atMost: 5 }],
    measure: (scale, checkout) => measureLoad("idle", { durationMs: ms(20, scale) }, checkout),
  },
  library: {
    bars: [{ figure: "publishedPerSecond", what: "published/s, batches of 100", atLeast: 300_000 }],
    measure: (scale, checkout) => measureLibrary(ms(10, scale), checkout),
  },
  single: {
    bars: [
      { figure: "publishedPerSecond", what: "published/s, one per call", atLeast: 5_000 },
      { figure: "callP99Ms", what: "p99 of a call, ms", atMost: 30 },
    ],
    measure: (scale, checkout) => measureLoad("single", times(15, scale), checkout),
  },
  stream: {
    bars: [{ figure: "publishedPerSecond", what: "published/s, PublishStream", atLeast: 50_000 }],
    measure: (scale, checkout) => measureLoad("stream", times(15, scale), checkout),
  },
  work: {
    bars: [
      { figure: "embeddedPerSecond", what: "one process: events/s" },
      { figure: "embeddedAwaitedPerSecond", what: "one process, each ack awaited: events/s" },
      { figure: "connectedPerSecond", what: "connect(): events/s" },
      { figure: "connectedAwaitedPerSecond", what: "connect(), each ack awaited: events/s" },
      nothingWrong,
    ],
    measure: measureWork,
  },
  start: {
    bars: [{ figure: "readyMs", what: "process start to ready, ms", atMost: 1_000 }],
    measure: measureStart,
  },
  rest: {
    bars: [
      { figure: "cpuPercent", what: "processor, % of a core", atMost: 1 },
      { figure: "rssMb", what: "resident memory, MB", atMost: 120 },
    ],
    measure: measureRest,
  },
  pending: {
    bars: [
      { figure: "rssMb", what: "1 M pending: resident memory, MB", atMost: 300 },
      { figure: "readyMs", what: "1 M pending: ready after kill -9, ms", atMost: 2_000 },
      { figure: "wrong", what: "1 M pending: lost by the kill", atMost: 0 },
    ],
    measure: measurePending,
  },
} as const satisfies Record<string, Case>;

export type CaseName = keyof typeof cases;

export const caseNames = Object.keys(cases) as CaseName[];

/** Returns options for publishing for `seconds` with a delay of 5 s, both multiplied by `scale`. */
function times(seconds: number, scale: number): LoadOverrides {
  return { durationMs: ms(seconds, scale), delayMs: ms(5, scale) };
}

function ms(seconds: number, scale: number): number {
  return Math.max(200, Math.round(seconds * 1000 * scale));
}

function measureStart(_scale: number, checkout: Checkout): Promise<Measurements> {
  return withDirectory(async (directory) => {
    const start = performance.now();
    const server = await ServerProcess.start(directory, [], { program: serverProgram(checkout) });
    const readyMs = performance.now() - start;
    const figures = { readyMs, cpuMs: cpuMs(server.pid) };
    await server.stop();
    return figures;
  });
}

function measureRest(scale: number, checkout: Checkout): Promise<Measurements> {
  return withServer(async ({ pid }) => {
    // Wait for the background work of startup, which must not count as idle usage.
    await sleep(ms(3, scale));
    return { cpuPercent: await cpuPercent(pid, ms(20, scale)), rssMb: rssMb(pid) };
  }, checkout);
}

/** Measures memory right after loading. The RSS includes file pages that the OS can reclaim. */
async function measurePending(scale: number, checkout: Checkout): Promise<Measurements> {
  const events = Math.max(2_000, Math.round(1_000_000 * scale));
  const found = await benchPending(events, { checkout });
  const lost = found.events - found.pending + found.sampled - found.duplicates;
  const { rss, anonymous } = found.loaded;
  return { rssMb: rss, anonymousMb: anonymous, readyMs: found.readyMs, wrong: lost };
}

export type EventsResult = Readonly<Partial<Record<CaseName, Measurements>>>;

export interface EventsOptions {
  readonly runs: number;
  readonly scale: number;
  /** The checkouts whose server and library are measured. The default is the current checkout. */
  readonly checkouts?: readonly Checkout[];
}

/** Runs the cases sequentially, alternating between checkouts. Returns a result per checkout. */
export async function benchEvents(
  names: readonly CaseName[],
  { runs, scale, checkouts = [thisCheckout] }: EventsOptions,
): Promise<readonly EventsResult[]> {
  const results = checkouts.map(() => ({}) as Partial<Record<CaseName, Measurements>>);
  for (const name of names) {
    const found = checkouts.map((checkout) => ({ checkout, runs: [] as Measurements[] }));
    for (let run = 0; run < runs; run++) {
      // Alternate the order, so that disk activity left by the previous run affects both checkouts.
      for (const each of run % 2 === 0 ? found : found.toReversed()) {
        each.runs.push(await cases[name].measure(scale, each.checkout));
      }
    }
    for (const [at, each] of found.entries()) {
      (results[at] as Partial<Record<CaseName, Measurements>>)[name] = medianMeasurements(
        each.runs,
      );
    }
  }
  return results;
}

/** Formats the result as a table with a row per metric. */
export function formatEvents(result: EventsResult): string {
  const rows = measuredBars(result).map(([name, bar]) => {
    const value = result[name]?.[bar.figure] ?? 0;
    const isMet = value >= (bar.atLeast ?? -Infinity) && value <= (bar.atMost ?? Infinity);
    const limit = formatLimit(bar);
    const met = limit === "" ? "" : isMet ? "yes" : "**no**";
    return [name, bar.what, limit, formatMeasurement(value), met];
  });
  return markdownTable([["", "what", "bar", "measured", "met"], ...rows]);
}

/** Formats the results of two checkouts side by side, with `titles` as column headings. */
export function formatCheckoutComparison(
  [ours, theirs]: readonly [EventsResult, EventsResult],
  titles: readonly [string, string],
): string {
  const rows = measuredBars(ours).map(([name, bar]) => {
    const pair = [ours, theirs].map((result) => result[name]?.[bar.figure] ?? 0);
    const [one = 0, other = 0] = pair;
    const ratio = other === 0 ? "" : formatMeasurement(one / other);
    return [name, bar.what, formatLimit(bar), ...pair.map(formatMeasurement), ratio];
  });
  return markdownTable([["", "what", "bar", ...titles, "ratio"], ...rows]);
}

function measuredBars(result: EventsResult): readonly (readonly [CaseName, MetricTarget])[] {
  const measured = caseNames.filter((name) => result[name] !== undefined);
  return measured.flatMap((name) => cases[name].bars.map((bar) => [name, bar] as const));
}

function formatLimit({ atLeast, atMost }: MetricTarget): string {
  if (atLeast !== undefined) return `≥ ${formatMeasurement(atLeast)}`;
  return atMost === undefined ? "" : `≤ ${formatMeasurement(atMost)}`;
}

function caseNamed(name: string): CaseName {
  const known = caseNames.find((each) => each === name);
  if (known === undefined) throw new Error(`No case ${name}: it is one of ${caseNames.join(", ")}`);
  return known;
}

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      runs: { type: "string", default: "1" },
      scale: { type: "string", default: "1" },
      quick: { type: "boolean", default: false },
      beside: { type: "string" },
    },
  });
  const names = positionals.length === 0 ? caseNames : positionals.map(caseNamed);
  const other = values.beside === undefined ? undefined : checkoutAt(values.beside);
  const runs = Number(values.runs);
  const scale = values.quick ? quickScale : Number(values.scale);
  const where = describeMachine();
  const length = scale === 1 ? "" : `; ${scale} of the time and of the events`;
  const head = `${formatMachine(where)}; median of ${runs}${length}`;
  if (other === undefined) {
    const [figures = {}] = await benchEvents(names, { runs, scale });
    console.log(`${head}\n\n${formatEvents(figures)}`);
    if (scale === 1) recordResult("events", { machine: where, runs, figures });
    return;
  }
  const checkouts = [thisCheckout, other];
  const [figures = {}, beside = {}] = await benchEvents(names, { runs, scale, checkouts });
  const titles = [`this (${where.commit})`, `beside (${commitOf(other)})`] as const;
  console.log(`${head}\n\n${formatCheckoutComparison([figures, beside], titles)}`);
}

if (process.argv[1] === import.meta.filename) await main();
