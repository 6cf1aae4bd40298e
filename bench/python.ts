/**
 * Compares the Python client with Celery on redis-server with `appendfsync always`.
 *
 * It needs `tools/install-current celery`, whose Python runs both libraries. Without that, only
 * CronosDB is measured. Each load has a fresh server. Handlers do nothing.
 *
 *   --count 10000   jobs of each load; the round trips are a tenth of that
 *   --runs 3        the median of this many; the setups alternate
 *   --only add,work,results,both,roundTrip      --setups NAME,…  the rows of the table
 */
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { parseArgs } from "node:util";
import { Redis } from "ioredis";
import { must } from "../src/base/assert.ts";
import { getOrCreate } from "../src/base/maps.ts";
import { connect } from "../src/index.ts";
import { pythonEnvironment } from "../test/support/python-client.ts";
import { waitForExit } from "../test/support/server-process.ts";
import { until } from "../test/support/until.ts";
import { projectRoot } from "../tools/source-tree.ts";
import { withServer } from "./support/cronosdb.ts";
import { formatMeasurement, median } from "./support/figures.ts";
import { describeMachine, formatMachine } from "./support/machine.ts";
import { parseNames } from "./support/parse-names.ts";
import { cpuMsWithChildren } from "./support/process-usage.ts";
import { withRedisProcess } from "./support/redis.ts";
import { markdownTable } from "./support/results.ts";

export const celeryPython = join(projectRoot, ".tmp/current/celery/bin/python");

interface Setup {
  readonly system: "cronosdb" | "celery";
  /** The options of the worker's command. */
  readonly options: string;
  readonly processes?: number;
}

/** Celery's speed depends much on its pool, so each that can be the fastest has a row. */
export const setups: Readonly<Record<string, Setup>> = {
  cronosdb: { system: "cronosdb", options: "" },
  "cronosdb-64": { system: "cronosdb", options: "--concurrency 64" },
  "celery-solo": { system: "celery", options: "--pool solo --prefetch-multiplier 64" },
  "celery-4-solo": {
    system: "celery",
    options: "--pool solo --prefetch-multiplier 64",
    processes: 4,
  },
  "celery-8-solo": {
    system: "celery",
    options: "--pool solo --prefetch-multiplier 64",
    processes: 8,
  },
  "celery-prefork": { system: "celery", options: "--concurrency 2 --prefetch-multiplier 64" },
  "celery-threads": {
    system: "celery",
    options: "--pool threads --concurrency 8 --prefetch-multiplier 0",
  },
};

const workerCommands = {
  cronosdb: "-m cronosdb on_cronosdb --log-level warning",
  celery:
    "-m celery --quiet --app on_celery worker --without-gossip --without-mingle --without-heartbeat",
};

interface Broker {
  readonly url: string;
  readonly pid: number;
  /** Returns the number of the task's jobs that are waiting or unacknowledged. */
  unfinished(task: string): Promise<number>;
}

function withBroker<T>({ system }: Setup, run: (broker: Broker) => Promise<T>): Promise<T> {
  if (system === "celery") {
    return withRedisProcess("always", async ({ port, pid }) => {
      const redis = new Redis(port, "127.0.0.1");
      const unfinished = async () => (await redis.llen("celery")) + (await redis.hlen("unacked"));
      return run({ url: `redis://127.0.0.1:${port}`, pid, unfinished }).finally(() =>
        redis.disconnect(),
      );
    });
  }
  return withServer(async ({ ready, pid }) => {
    const db = await connect(must(ready.grpc));
    const unfinished = async (task: string): Promise<number> => {
      const [group] = await db.events.listGroups(task);
      return [...must(group).lag.values()].reduce((sum, lag) => sum + lag, 0);
    };
    for (const task of ["plain", "with_result"]) await db.events.createGroup("workers", task);
    return run({ url: `redis://${ready.resp}`, pid, unfinished }).finally(() => db.close());
  });
}

export interface Options {
  readonly python: string;
  readonly count: number;
}

type Bench = Broker & Options & { readonly setup: Setup };

function startPython({ python, url }: Bench, command: string) {
  const { PYTHONPATH, ...rest } = pythonEnvironment();
  const path = [PYTHONPATH, join(projectRoot, "bench/support/python")].join(delimiter);
  const env = { ...rest, PYTHONPATH: path, BENCH_URL: url };
  return spawn(python, command.trim().split(" "), { env, stdio: ["ignore", "pipe", "pipe"] });
}

async function produce(bench: Bench, args: string): Promise<{ perSecond: number; ms: number }> {
  const run = await waitForExit(startPython(bench, `-m produce on_${bench.setup.system} ${args}`));
  if (run.code !== 0) throw new Error(run.stderr);
  return JSON.parse(run.stdout) as { perSecond: number; ms: number };
}

async function withWorkers<T>(bench: Bench, run: (pids: number[]) => Promise<T>): Promise<T> {
  const { system, options, processes = 1 } = bench.setup;
  const command = `${workerCommands[system]} ${options}`;
  const workers = Array.from({ length: processes }, () => startPython(bench, command));
  const exits = workers.map(waitForExit);
  try {
    return await run(workers.map(({ pid }) => must(pid)));
  } finally {
    for (const worker of workers) worker.kill();
    await Promise.all(exits);
  }
}

function untilAtMost(bench: Bench, task: string, left: number) {
  const probe = async () => {
    const unfinished = await bench.unfinished(task);
    return unfinished <= left && { unfinished, at: performance.now() };
  };
  return until(probe, { timeoutMs: 600_000 });
}

async function drainBacklog(bench: Bench, task: string): Promise<number[]> {
  await Promise.all([1, 2].map(() => produce(bench, `${task} ${Math.ceil(bench.count / 2)}`)));
  return withWorkers(bench, async (pids) => {
    const cpuMs = () => [bench.pid, ...pids].reduce((sum, pid) => sum + cpuMsWithChildren(pid), 0);
    // The first fifth, during which the workers start, is not measured.
    const first = await untilAtMost(bench, task, bench.count * 0.8);
    const before = cpuMs();
    const ms = (await untilAtMost(bench, task, 0)).at - first.at;
    return [(1000 * first.unfinished) / ms, (1000 * (cpuMs() - before)) / first.unfinished];
  });
}

/** Each load returns one figure for each of its columns. */
const measurements = {
  add: {
    columns: ["delay()/s"],
    run: async (bench: Bench) => [(await produce(bench, `plain ${bench.count}`)).perSecond],
  },
  work: {
    columns: ["backlog, jobs/s", "CPU µs per job"],
    run: (bench: Bench) => drainBacklog(bench, "plain"),
  },
  results: {
    columns: ["with results, jobs/s", "CPU µs per job"],
    run: (bench: Bench) => drainBacklog(bench, "with_result"),
  },
  both: {
    columns: ["producer and worker, jobs/s"],
    run: (bench: Bench) =>
      withWorkers(bench, async () => {
        const { count } = bench;
        await produce(bench, "with_result 20 wait");
        const { perSecond } = await produce(bench, `plain ${count}`);
        const producedAt = performance.now();
        const remainingMs = (await untilAtMost(bench, "plain", 0)).at - producedAt;
        return [count / (count / perSecond + remainingMs / 1000)];
      }),
  },
  roundTrip: {
    columns: ["delay().get(), median ms"],
    run: (bench: Bench) =>
      withWorkers(bench, async () => {
        return [(await produce(bench, `with_result ${Math.ceil(bench.count / 10)} wait`)).ms];
      }),
  },
};
type Load = keyof typeof measurements;
export const loads = Object.keys(measurements) as Load[];

export interface Plan extends Options {
  readonly runs: number;
  readonly loads: readonly Load[];
  readonly setups: readonly string[];
}

/** Returns a table with a row for each setup. */
export async function benchPython(plan: Plan): Promise<string> {
  const figures = new Map<string, number[][]>();
  for (let run = 0; run < plan.runs; run++) {
    for (const load of plan.loads) {
      for (const name of plan.setups) {
        const setup = must(setups[name]);
        const measure = (broker: Broker) => measurements[load].run({ ...broker, ...plan, setup });
        getOrCreate(figures, `${name} ${load}`, () => []).push(await withBroker(setup, measure));
      }
    }
  }
  const rows = plan.setups.map((name) => {
    const medians = plan.loads.flatMap((load) => {
      const runs = must(figures.get(`${name} ${load}`));
      return measurements[load].columns.map((_, at) => median(runs.map((run) => must(run[at]))));
    });
    return [name, ...medians.map(formatMeasurement)];
  });
  const columns = plan.loads.flatMap((load) => measurements[load].columns);
  return markdownTable([["", ...columns], ...rows]);
}

if (process.argv[1] === import.meta.filename) {
  const hasCelery = existsSync(celeryPython);
  const available = Object.keys(setups).filter((name) => hasCelery || name.startsWith("cronosdb"));
  const { values } = parseArgs({
    options: {
      count: { type: "string", default: "10000" },
      runs: { type: "string", default: "1" },
      only: { type: "string", default: loads.join(",") },
      setups: { type: "string", default: available.join(",") },
    },
  });
  console.log(`${formatMachine(describeMachine())}; medians of ${values.runs}`);
  const table = await benchPython({
    python: hasCelery ? celeryPython : "python3",
    count: Number(values.count),
    runs: Number(values.runs),
    loads: parseNames(values.only, loads),
    setups: parseNames(values.setups, available),
  });
  console.log(table);
}
