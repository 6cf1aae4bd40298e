/**
 * Compares CronosDB with InfluxDB and VictoriaMetrics on TSBS cpu-only, over HTTP.
 *
 *   --only cronosdb,influxdb   the engines to run
 *   --hosts 1000 --hours 24    the amount of data (default: 86 M values)
 *   --queries 1000             queries in each of three phases, across all 15 types; 0 for none
 *   --no-settle                does not wait for disk usage to settle after writing
 *
 * The benchmark first writes pre-generated bodies of 10,000 lines over 4 connections, and reports
 * values per second, values per processor second and resident memory. It then waits until disk
 * usage is stable and reports bytes per value. Finally it runs the same queries on each engine, one
 * at a time, and reports each type's median latency in the first phase (early) and the third
 * (warmed). VictoriaMetrics has another query language and is not queried. The output is Markdown,
 * and a run with 24 hours of data or more is recorded in bench/results/tsbs.jsonl.
 */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { Agent, request } from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { SeededRandom } from "../src/ports/seeded-random.ts";
import { withDirectory } from "./support/cronosdb.ts";
import { formatMeasurement } from "./support/figures.ts";
import type { Measurements } from "./support/figures.ts";
import { formatMachine, describeMachine } from "./support/machine.ts";
import { engineNames, isInstalled, withEngine } from "./support/metrics-engines.ts";
import type { EngineName, MetricsEngine } from "./support/metrics-engines.ts";
import { cpuMs, rssMb } from "./support/process-usage.ts";
import { markdownTable, recordResult } from "./support/results.ts";
import { cpuFields, lineBodies, rowCount } from "./support/tsbs-data.ts";
import type { TsbsShape } from "./support/tsbs-data.ts";
import { queryTypes } from "./support/tsbs-queries.ts";
import { timeQueries } from "./support/tsbs-times.ts";
import type { QueryTimes } from "./support/tsbs-times.ts";

const LINES_PER_BODY = 10_000;
const CONNECTIONS = 4;
/** Disk usage counts as settled when it has not changed for this many seconds. */
const SETTLED_SECONDS = 60;
const SETTLE_SECONDS_MAX = 300;

export interface TsbsOptions {
  readonly engines: readonly EngineName[];
  readonly shape: TsbsShape;
  /** The number of queries in each phase. */
  readonly queries: number;
  /** Whether to wait for disk usage to settle after writing. */
  readonly settle: boolean;
}

export interface TsbsResult {
  readonly shape: TsbsShape;
  readonly writes: Readonly<Partial<Record<EngineName, Measurements>>>;
  readonly early: QueryTimes;
  /** The query times after warm-up. */
  readonly queries: QueryTimes;
}

export function benchTsbs(options: TsbsOptions): Promise<TsbsResult> {
  const { shape, engines } = options;
  const writes: Partial<Record<EngineName, Measurements>> = {};
  return withDirectory((directory) => {
    // Generate the data in advance, so that the generator does not compete with the server for CPU.
    const files = Array.from(lineBodies(shape, LINES_PER_BODY), (body, number) => {
      const file = join(directory, String(number));
      writeFileSync(file, body, { flush: true });
      return file;
    });
    /** Engines that will be queried keep running while the next ones are loaded. */
    const runFrom = async (at: number, running: readonly MetricsEngine[]): Promise<TsbsResult> => {
      const name = engines[at];
      if (name === undefined) return { shape, writes, ...(await ask(running, options)) };
      const result = await withEngine(name, async (engine) => {
        writes[name] = await load(engine, files, options);
        const isQueried = engine.hasInfluxql && options.queries > 0;
        return isQueried ? runFrom(at + 1, [...running, engine]) : undefined;
      });
      return result ?? runFrom(at + 1, running);
    };
    return runFrom(0, []);
  });
}

async function load(
  engine: MetricsEngine,
  files: readonly string[],
  { shape, settle }: TsbsOptions,
): Promise<Measurements> {
  const idleMb = rssMb(engine.pid);
  const values = rowCount(shape) * cpuFields.length;
  const unsent = files.values();
  const agent = new Agent({ keepAlive: true, maxSockets: CONNECTIONS });
  const cpuBefore = cpuMs(engine.pid);
  const start = performance.now();
  const connection = async (): Promise<void> => {
    for (const file of unsent) await write(engine, agent, readFileSync(file));
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, connection));
  const seconds = (performance.now() - start) / 1000;
  const cpuSeconds = (cpuMs(engine.pid) - cpuBefore) / 1000;
  agent.destroy();
  const loadedMb = rssMb(engine.pid);
  const bytes = settle ? await settledBytes(engine) : diskBytes(engine);
  return {
    valuesPerSecond: values / seconds,
    valuesPerCpuSecond: values / cpuSeconds,
    idleMb,
    loadedMb,
    bytesPerValue: bytes / values,
    cpuSecondsAfter: (cpuMs(engine.pid) - cpuBefore) / 1000 - cpuSeconds,
  };
}

/** Posts one body of line protocol. Rejects unless the status is 204. */
function write({ url }: MetricsEngine, agent: Agent, body: Buffer): Promise<void> {
  return new Promise((resolve, reject) => {
    const target = `${url}/write?db=benchmark&consistency=all`;
    const headers = { "content-length": body.length };
    const call = request(target, { method: "POST", agent, headers }, (answer) => {
      let text = "";
      answer.on("data", (chunk: Buffer) => (text += String(chunk)));
      answer.on("end", () => {
        if (answer.statusCode === 204) resolve();
        else reject(new Error(`Write: ${String(answer.statusCode)} ${text.slice(0, 300)}`));
      });
    });
    call.on("error", reject);
    call.end(body);
  });
}

async function settledBytes(engine: MetricsEngine): Promise<number> {
  let bytes = diskBytes(engine);
  let same = 0;
  for (let second = 0; second < SETTLE_SECONDS_MAX && same < SETTLED_SECONDS; second++) {
    await sleep(1000);
    const now = diskBytes(engine);
    same = now === bytes ? same + 1 : 0;
    bytes = now;
  }
  return bytes;
}

/** Returns the engine's disk usage. Errors from `du` about files deleted meanwhile are ignored. */
function diskBytes({ directory }: MetricsEngine): number {
  const text = execFileSync("sh", ["-c", `du -sk '${directory}' 2>/dev/null || true`]);
  return Number.parseInt(String(text), 10) * 1024;
}

async function ask(
  engines: readonly MetricsEngine[],
  { shape, queries }: TsbsOptions,
): Promise<Pick<TsbsResult, "early" | "queries">> {
  if (engines.length === 0) return { early: {}, queries: {} };
  const phase = { shape, queries, random: new SeededRandom(shape.seed) };
  const early = await timeQueries(engines, phase);
  await timeQueries(engines, phase);
  return { early, queries: await timeQueries(engines, phase) };
}

const writeRows: readonly { readonly what: string; readonly figure: string }[] = [
  { what: "values written/s", figure: "valuesPerSecond" },
  { what: "values per second of processor time", figure: "valuesPerCpuSecond" },
  { what: "bytes on disk per value", figure: "bytesPerValue" },
  { what: "processor seconds after writing", figure: "cpuSecondsAfter" },
  { what: "resident before, MB", figure: "idleMb" },
  { what: "resident after writing, MB", figure: "loadedMb" },
];

/** Formats the write results and the query latencies as Markdown tables. */
export function formatTsbs({ writes, early, queries }: TsbsResult): string {
  const wrote = Object.keys(writes) as EngineName[];
  const asked = Object.keys(queries) as EngineName[];
  const cell = (figures: Measurements | undefined, name: string): string =>
    formatMeasurement(figures?.[name] ?? 0);
  const writeTable = [
    ["", ...wrote],
    ...writeRows.map(({ what, figure }) => [
      what,
      ...wrote.map((name) => cell(writes[name], figure)),
    ]),
  ];
  if (asked.length === 0) return markdownTable(writeTable);
  const compared = asked.includes("cronosdb") && asked.includes("influxdb");
  const ratio = (times: QueryTimes, type: string): string =>
    formatMeasurement((times.cronosdb?.[type] ?? 0) / (times.influxdb?.[type] ?? 1));
  const titles = (phase: string): string[] =>
    [...asked, ...(compared ? ["ratio"] : [])].map((name) => `${name}, ${phase}`);
  const cells = (times: QueryTimes, type: string): string[] => [
    ...asked.map((name) => cell(times[name], type)),
    ...(compared ? [ratio(times, type)] : []),
  ];
  const queryTable = [
    ["median ms", ...titles("early"), ...titles("warmed")],
    ...Object.keys(queryTypes).map((type) => {
      return [type, ...cells(early, type), ...cells(queries, type)];
    }),
  ];
  return `${markdownTable(writeTable)}\n\n${markdownTable(queryTable)}`;
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({
    options: {
      only: { type: "string", default: engineNames.join(",") },
      hosts: { type: "string", default: "1000" },
      hours: { type: "string", default: "24" },
      queries: { type: "string", default: "1000" },
      "no-settle": { type: "boolean", default: false },
    },
  });
  const wanted = values.only.split(",");
  const engines = engineNames.filter((name) => wanted.includes(name) && isInstalled(name));
  const shape = { hosts: Number(values.hosts), hours: Number(values.hours), seed: 123 };
  const where = describeMachine();
  const settle = !values["no-settle"];
  const result = await benchTsbs({ engines, shape, queries: Number(values.queries), settle });
  console.log(`${formatMachine(where)}; ${shape.hosts} hosts, ${shape.hours} h\n`);
  console.log(formatTsbs(result));
  if (shape.hours >= 24) recordResult("tsbs", { machine: where, ...result });
}
