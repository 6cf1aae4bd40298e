/**
 * Keys, events and points on several processes (cronosdb serve --processes).
 *
 *   scaling        SET of 64 bytes, 50 clients at depth 64, each process on a quarter of a core
 *   publishing     batches of 100 events to 12 topics over gRPC, on the same shares
 *   series         TSBS cpu-only over HTTP: ingest and double-groupby-all, on the same shares
 *   forwarding     processor time of both processes for a command that is passed on, at depth 16
 *   transactions   MSET of two keys on two shards, 50 clients
 *   moving         2 GB on one shard are spread over two, while 8 clients read and write
 *
 *   --runs 3  so many rounds, but one of moving      --scale 0.1  shorter, not recorded
 *   --series, --publishing  only these rows, not recorded
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { RespConnection } from "../test/support/resp-connection.ts";
import { ServerProcess } from "../test/support/server-process.ts";
import { CpuQuotas } from "./support/cpu-quota.ts";
import { formatFigure, median, medianFigures } from "./support/figures.ts";
import type { Figures } from "./support/figures.ts";
import { formatMachine, machine } from "./support/machine.ts";
import { cpuMs } from "./support/process-usage.ts";
import { anyKey, anyValue, runRedisBenchmark } from "./support/redis-benchmark.ts";
import { markdownTable, recordResult } from "./support/results.ts";
import { publishLoad, spreadLoad } from "./support/spread-load.ts";

const SHARE = 0.25;
/** Few, so that the work of the store, which comes in bursts, does not hide the rest. */
const KEYS = 10_000;
const MOVED_KEYS = 200_000;
const MOVED_VALUE = "x".repeat(10_000);
/** Keys of the first and of the second of two shards. */
const [first, second] = ["{b}:__rand_int__", "{a}:__rand_int__"];

export interface ProcessesOptions {
  readonly runs: number;
  readonly scale: number;
  /** Of processes, for the scaling. */
  readonly counts: readonly number[];
}

export interface ProcessesResult extends ProcessesOptions {
  /** SETs a second by processes: at the shared port, and by clients that route. */
  readonly scaling: Readonly<Record<string, Figures>>;
  readonly publishing: Readonly<Record<string, Figures>>;
  readonly series: Readonly<Record<string, Figures>>;
  readonly pair: Figures;
  readonly moving: Figures;
}

export async function benchProcesses(options: ProcessesOptions): Promise<ProcessesResult> {
  const { runs, scale } = options;
  const rounds = async (measure: () => Promise<Figures>): Promise<Figures> => {
    const all: Figures[] = [];
    for (let run = 0; run < runs; run++) all.push(await measure());
    return medianFigures(all);
  };
  const scaling: Record<string, Figures> = {};
  for (const count of options.counts) {
    const figures = await rounds(() => limited(count, scale));
    if (figures["shared"] !== undefined) scaling[count] = figures;
  }
  const pair = await rounds(() =>
    inDirectory((dir) => served(dir, 2, (each) => ofPair(each, scale))),
  );
  const moved = await inDirectory((dir) => moving(dir, scale));
  const publishing = await onShares(options, publishLoad);
  const series = await onShares(options, spreadLoad);
  return { ...options, scaling, publishing, series, pair, moving: moved };
}

/** By processes. The counts take turns, so that a busy machine slows them alike. */
async function onShares(
  options: ProcessesOptions,
  load: typeof spreadLoad,
): Promise<ProcessesResult["series"]> {
  const all = new Map(options.counts.map((count): [number, Figures[]] => [count, []]));
  for (let run = 0; run < options.runs; run++) {
    for (const [count, rounds] of all) {
      const quotas = new CpuQuotas();
      const measure = async (server: ServerProcess): Promise<Figures> => {
        if (count > 1) await server.logged("All keys are on their shards", "ever");
        const pids = count === 1 ? [server.pid] : server.shards.map(({ pid }) => pid);
        const limit = (): boolean => pids.every((pid) => quotas.limit(pid, SHARE));
        return load(server, { pids, limit, scale: options.scale });
      };
      const measuring = inDirectory((dir) => served(dir, count, measure));
      rounds.push(await measuring.finally(() => quotas.remove()));
    }
  }
  const medians = Array.from(all, ([count, rounds]) => [count, medianFigures(rounds)] as const);
  return Object.fromEntries(medians.filter(([, figures]) => Object.keys(figures).length > 0));
}

const seriesTitles = { values: "values/s written", queries: "double-groupby-all/s" };
const publishTitles = { events: "events/s published" };

function shareRows(series: ProcessesResult["series"], titles: Record<string, string>): string[][] {
  return Object.entries(titles).flatMap(([name, title]) => {
    return Object.entries(series).map(([count, figures]) => {
      const [whole, busiest] = [name, `${name}Busiest`].map((each) => {
        const figure = figures[each] ?? 0;
        const ratio = figure / (series["1"]?.[each] ?? figure);
        return `${formatFigure(figure)} (${ratio.toFixed(2)} ×)`;
      });
      return [`${title}, ${count} × ${SHARE} cores`, `${whole}; by the busiest process ${busiest}`];
    });
  });
}

async function limited(count: number, scale: number): Promise<Figures> {
  const quotas = new CpuQuotas();
  const measure = async (server: ServerProcess): Promise<Figures> => {
    const sets = async (port: number, requests: number, isCluster = false): Promise<number> => {
      const command = isCluster ? ["--cluster", "SET", `{tag}${anyKey}`] : ["SET", anyKey];
      const load = { command: [...command, anyValue], depth: 64, requests: requests * scale };
      return (
        (await runRedisBenchmark({ port, pid: server.pid }, { ...load, keys: KEYS }))[
          "perSecond"
        ] ?? 0
      );
    };
    // Code is compiled before the quota counts.
    await sets(server.respPort, 100_000 * count);
    const pids = count === 1 ? [server.pid] : server.shards.map(({ pid }) => pid);
    if (!pids.every((pid) => quotas.limit(pid, SHARE))) return {};
    const shared = await sets(server.respPort, 100_000 * count);
    const [{ port = 0 } = {}] = server.shards;
    return { shared, routed: count === 1 ? shared : await sets(port, 100_000 * count, true) };
  };
  return inDirectory((dir) => served(dir, count, measure)).finally(() => quotas.remove());
}

async function ofPair(server: ServerProcess, scale: number): Promise<Figures> {
  const used = (): number => server.shards.reduce((sum, { pid }) => sum + cpuMs(pid), 0);
  const run = async (port: number, command: readonly string[], depth = 16): Promise<Figures> => {
    const [before, requests] = [used(), (depth === 1 ? 20_000 : 200_000) * scale];
    const figures = await runRedisBenchmark(
      { port, pid: server.pid },
      { command, depth, requests, keys: KEYS },
    );
    return { ...figures, cpuUs: ((used() - before) * 1_000) / requests };
  };
  const figures: Record<string, number> = {};
  for (const command of [
    ["SET", first, anyValue],
    ["GET", first],
  ]) {
    await run(server.respPort, command);
    const direct = (await run(server.shards[0]?.port ?? 0, command))["cpuUs"] ?? 0;
    // Half of the clients of the shared port are connected to the owner.
    const mixed = (await run(server.respPort, command))["cpuUs"] ?? 0;
    figures[`${command[0]} direct`] = direct;
    figures[`${command[0]} forwarded`] = 2 * mixed - direct;
  }
  const both = ["MSET", first, anyValue, second, anyValue];
  await run(server.respPort, both, 1);
  return { ...figures, transactions: (await run(server.respPort, both, 1))["perSecond"] ?? 0 };
}

async function moving(dir: string, scale: number): Promise<Figures> {
  const keys = Math.ceil(MOVED_KEYS * scale);
  await served(dir, 1, async (server) => {
    const client = await RespConnection.open(server.respPort);
    for (let at = 0; at < keys; at += 100) {
      client.ask(...Array.from({ length: 100 }, (_, n) => ["SET", `key:${at + n}`, MOVED_VALUE]));
      await client.lines(100);
    }
    client.close();
  });
  return served(dir, 2, async (server) => {
    const state = { isOver: false, failed: 0, times: [] as number[] };
    const began = performance.now();
    const spread = server.logged("All keys are on their shards", "ever").then(() => {
      state.isOver = true;
      return (performance.now() - began) / 1_000;
    });
    await Promise.all(Array.from({ length: 8 }, () => useKeys(server.respPort, keys, state)));
    const times = state.times.sort((a, b) => a - b);
    const p99Ms = times[Math.floor(times.length * 0.99)] ?? 0;
    const about = { requests: times.length, p50Ms: median(times), p99Ms, failed: state.failed };
    return { ...about, seconds: await spread, movedMb: (keys * MOVED_VALUE.length) / 2e6 };
  });
}

async function useKeys(
  port: number,
  keys: number,
  state: { readonly isOver: boolean; failed: number; readonly times: number[] },
): Promise<void> {
  const client = await RespConnection.open(port);
  do {
    const key = `key:${Math.floor(Math.random() * keys)}`;
    const began = performance.now();
    client.ask(state.times.length % 2 === 0 ? `STRLEN ${key}` : `SETRANGE ${key} 0 y`);
    if ((await client.line()) !== `:${MOVED_VALUE.length}`) state.failed++;
    state.times.push(performance.now() - began);
  } while (!state.isOver);
  client.close();
}

async function inDirectory<T>(use: (dir: string) => Promise<T>): Promise<T> {
  const dir = mkdtempSync(join(tmpdir(), "cronosdb-bench-"));
  return use(dir).finally(() => rmSync(dir, { recursive: true }));
}

async function served<T>(
  dir: string,
  processes: number,
  use: (server: ServerProcess) => Promise<T>,
): Promise<T> {
  const server = await ServerProcess.start(dir, ["--processes", String(processes)]);
  return use(server).finally(() => server.stop());
}

export function formatProcesses(result: ProcessesResult): string {
  const { scaling, series, pair, moving: moved } = result;
  const of = (figures: Figures, name: string): string => formatFigure(figures[name] ?? 0);
  const scaled = Object.entries(scaling).flatMap(([count, figures]) => {
    return ["shared", "routed"].map((name) => {
      const ratio = ((figures[name] ?? 0) / (scaling["1"]?.[name] ?? 1)).toFixed(2);
      const port = name === "shared" ? "shared port" : "clients of Redis Cluster";
      return [`SET/s, ${count} × ${SHARE} cores, ${port}`, `${of(figures, name)} (${ratio} ×)`];
    });
  });
  const costs = ["SET", "GET"].map((name) => {
    const [direct = 0, forwarded = 0] = [pair[`${name} direct`], pair[`${name} forwarded`]];
    const ratio = (forwarded / direct).toFixed(2);
    return [
      `µs of a ${name}, direct and forwarded`,
      `${direct.toFixed(1)}, ${forwarded.toFixed(1)} (${ratio} ×)`,
    ];
  });
  return markdownTable([
    ["", "result"],
    ...(scaled.length > 0 ? scaled : [["SET/s by processes", "needs the right to make cgroups"]]),
    ...shareRows(result.publishing, publishTitles),
    ...shareRows(series, seriesTitles),
    ...costs,
    ["transactions/s over two shards", of(pair, "transactions")],
    [`moving ${of(moved, "movedMb")} MB`, `${of(moved, "seconds")} s`],
    ["requests meanwhile, failed ones", `${of(moved, "requests")}, ${moved["failed"]}`],
    ["their p50 and p99", `${of(moved, "p50Ms")} ms, ${of(moved, "p99Ms")} ms`],
  ]);
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({
    options: {
      runs: { type: "string", default: "3" },
      scale: { type: "string", default: "1" },
      series: { type: "boolean", default: false },
      publishing: { type: "boolean", default: false },
    },
  });
  const options = { runs: Number(values.runs), scale: Number(values.scale), counts: [1, 2, 4] };
  console.log(`${formatMachine(machine())}\n`);
  if (values.series || values.publishing) {
    const rows = values.series
      ? shareRows(await onShares(options, spreadLoad), seriesTitles)
      : shareRows(await onShares(options, publishLoad), publishTitles);
    console.log(markdownTable([["", "result"], ...rows]));
  } else {
    const result = await benchProcesses(options);
    console.log(formatProcesses(result));
    if (options.scale === 1) recordResult("processes", result);
  }
}
