/**
 * Compares remote write and PromQL with Prometheus and VictoriaMetrics, as far as they are installed.
 *
 *   npm run bench -- promql [--hosts 100] [--hours 6] [--runs 9] [--only cronosdb,prometheus]
 *
 * All engines run at once, and take turns at each request, so a noisy machine affects them equally.
 * The run fails if one of our answers differs from Prometheus'.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { formatMeasurement, median } from "./support/figures.ts";
import { dashboardQueries, writeRequests } from "./support/fleet-metrics.ts";
import type { Fleet } from "./support/fleet-metrics.ts";
import { describeMachine, formatMachine } from "./support/machine.ts";
import { isInstalled, withEngine } from "./support/metrics-engines.ts";
import type { EngineName, MetricsEngine } from "./support/metrics-engines.ts";
import { cpuMs, residentMb } from "./support/process-usage.ts";

export const promqlEngines = ["cronosdb", "prometheus", "victoriametrics"] as const;
const HOUR_MS = 3_600_000;
/** Grafana's step for six hours in a panel of half a screen. */
const STEP_SECONDS = 30;
/** Queries skip the first samples, where rate() of Prometheus 2 and 3 differs. */
const LEAD_MS = 600_000;

export interface PromqlBenchOptions {
  readonly engines: readonly EngineName[];
  readonly hosts: number;
  readonly hours: number;
  readonly runs: number;
  /** How long the work that follows the writes, such as compaction, counts toward them. */
  readonly settleMs: number;
}

type Sample = readonly [time: number, value: string];
interface Answer {
  readonly data: { readonly result: { metric: object; values?: Sample[]; value?: Sample }[] };
}

async function write({ name, url }: MetricsEngine, body: Buffer): Promise<void> {
  const path = name === "cronosdb" ? "/api/v1/prom/write?db=benchmark" : "/api/v1/write";
  const headers = { "content-type": "application/x-protobuf", "content-encoding": "snappy" };
  const response = await fetch(url + path, { method: "POST", headers, body });
  assert.ok(response.ok, `${name}: ${await response.text()}`);
}

async function ask({ name, url }: MetricsEngine, title: string, { start, end }: Fleet) {
  const base = name === "cronosdb" ? `${url}/prometheus/benchmark` : url;
  const path = title.endsWith("now")
    ? `query?time=${end / 1000}`
    : `query_range?start=${(start + LEAD_MS) / 1000}&end=${end / 1000}&step=${STEP_SECONDS}`;
  const query = encodeURIComponent(must(dashboardQueries[title]));
  const began = performance.now();
  // VictoriaMetrics would answer a repeated query from its cache of results.
  const response = await fetch(`${base}/api/v1/${path}&nocache=1&query=${query}`, {
    headers: { "accept-encoding": "identity" },
  });
  const text = await response.text();
  assert.ok(response.ok, `${name}, ${title}: ${text.slice(0, 300)}`);
  return { ms: performance.now() - began, text };
}

function samplesOf(text: string): Map<string, number> {
  const entries = (JSON.parse(text) as Answer).data.result.flatMap(({ metric, values, value }) => {
    const labels = JSON.stringify(metric, Object.keys(metric).sort());
    return (values ?? [must(value)]).map(
      ([time, it]) => [`${labels} ${time}`, Number(it)] as const,
    );
  });
  return new Map(entries);
}

function checkAnswers(title: string, texts: ReadonlyMap<EngineName, string>): void {
  const answers = new Map(Array.from(texts, ([name, text]) => [name, samplesOf(text)]));
  for (const [name, { size }] of answers) assert.ok(size > 0, `${name} has no data for ${title}`);
  const [ours, theirs] = [answers.get("cronosdb"), answers.get("prometheus")];
  if (ours === undefined || theirs === undefined) return;
  assert.equal(ours.size, theirs.size, title);
  for (const [key, value] of theirs) {
    const isClose: boolean =
      Math.abs((ours.get(key) ?? Number.NaN) - value) <= Math.abs(value) * 1e-9;
    if (!isClose) assert.fail(`${title}, ${key}: ${ours.get(key)}, expected ${value}`);
  }
}

/** Returns each engine's processor time per sample, in µs. */
async function measureWrites(engines: readonly MetricsEngine[], fleet: Fleet, settleMs: number) {
  const { bodies, samples } = writeRequests(fleet);
  // The servers may have closed idle connections meanwhile.
  await sleep(100);
  const before = engines.map(({ pid }) => cpuMs(pid));
  for (const body of bodies) await Promise.all(engines.map((engine) => write(engine, body)));
  for (const { name, url } of engines)
    if (name === "victoriametrics") await fetch(`${url}/internal/force_flush`);
  await sleep(settleMs);
  return engines.map(({ pid }, at) => ((cpuMs(pid) - must(before[at])) * 1000) / samples);
}

/** Returns each engine's median time for each query, in ms. */
async function measureQueries(engines: readonly MetricsEngine[], fleet: Fleet, runs: number) {
  const rows = Object.keys(dashboardQueries).map((title) => {
    return { title, times: engines.map((): number[] => []) };
  });
  for (let run = 0; run < runs; run++) {
    for (const { title, times } of rows) {
      const texts = new Map<EngineName, string>();
      for (const [at, engine] of engines.entries()) {
        const { ms, text } = await ask(engine, title, fleet);
        times[at]?.push(ms);
        texts.set(engine.name, text);
      }
      if (run === 0) checkAnswers(title, texts);
    }
  }
  return rows.map(({ title, times }) => [`${title}, ms`, times.map(median)] as const);
}

async function measure(engines: readonly MetricsEngine[], options: PromqlBenchOptions) {
  const end = (Math.floor(Date.now() / HOUR_MS) - 1) * HOUR_MS;
  const fleet = { hosts: options.hosts, start: end - options.hours * HOUR_MS, end };
  let peaks = engines.map(() => 0);
  const sampler = setInterval(() => {
    peaks = engines.map(({ pid }, at) => Math.max(must(peaks[at]), residentMb(pid).own));
  }, 100);
  try {
    const writes = await measureWrites(engines, fleet, options.settleMs);
    const queries = await measureQueries(engines, fleet, options.runs);
    const means = engines.map((_, at) => {
      return (
        queries.reduce((product, [, times]) => product * must(times[at]), 1) ** (1 / queries.length)
      );
    });
    return new Map([
      ["remote write, µs of processor time per sample", writes],
      ...queries,
      ["queries, geometric mean, ms", means],
      ["peak memory without mapped files, MB", peaks],
    ]);
  } finally {
    clearInterval(sampler);
  }
}

/** Returns a Markdown table. */
export async function benchPromql(
  options: PromqlBenchOptions,
  started: readonly MetricsEngine[] = [],
): Promise<string> {
  const { engines } = options;
  const next = engines[started.length];
  if (next !== undefined) return withEngine(next, (it) => benchPromql(options, [...started, it]));
  const rows = Array.from(await measure(started, options), ([title, figures]) => {
    return `| ${title} | ${figures.map(formatMeasurement).join(" | ")} |`;
  });
  return [`| | ${engines.join(" | ")} |`, `|---|${"---|".repeat(engines.length)}`, ...rows].join(
    "\n",
  );
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({
    options: {
      only: { type: "string", default: promqlEngines.join() },
      hosts: { type: "string", default: "100" },
      hours: { type: "string", default: "6" },
      runs: { type: "string", default: "9" },
    },
  });
  const engines = promqlEngines.filter(
    (it) => values.only.split(",").includes(it) && isInstalled(it),
  );
  const size = {
    hosts: Number(values.hosts),
    hours: Number(values.hours),
    runs: Number(values.runs),
  };
  console.log(formatMachine(describeMachine()));
  console.log(await benchPromql({ engines, ...size, settleMs: 15_000 }));
}
