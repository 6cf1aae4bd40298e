/** The workloads of bench/workflows.ts. CronosDB and DBOS run the same code through an adapter. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { must } from "../../src/base/assert.ts";
import { median } from "./figures.ts";
import type { Measurements } from "./figures.ts";
import { callAll, CALLERS } from "./job-rates.ts";
import type { JobLoad } from "./job-rates.ts";
import { cpuMsWithChildren } from "./process-usage.ts";

export const WORKFLOW_NAME = "bench";
export const STEP_BYTES = 20_000;
/** Every hundredth run of the listing has failed, beginning with run 0. */
export const FAILED_EVERY = 100;
export const ID_DIGITS = 10;

const WINDOW_STEPS = 1000;
const WARM_UP_STEPS = 3000;
const STEPS_PER_SLEEP = 10;
/** A shorter sleep could be over before it is stored, and would then not suspend the run. */
const SLEEP_MS = 5;
const LISTED_RUNS = 50;
const LISTINGS = 100;

export interface WorkflowLoad extends JobLoad {
  readonly serverPid?: number;
}

export interface Steps {
  step<T>(name: string, run: () => Promise<T>): Promise<T>;
  sleep(name: string, ms: number): Promise<void>;
}

type RunToEnd = (id: string, input: number) => Promise<number>;

export interface WorkflowSystem {
  /** Defines the process's only workflow, and starts its worker. */
  define(run: (steps: Steps, input: number) => Promise<number>): Promise<RunToEnd>;
  /** Returns the ids of the newest failed runs. */
  listFailed(limit: number): Promise<string[]>;
}

type Load = (system: WorkflowSystem, options: WorkflowLoad) => Promise<Measurements>;
type Cost = Readonly<Record<"ms" | "cpuMs", number>>;

/** Ids sort like their numbers, which orders the runs that were created in the same millisecond. */
export function runId(n: number): string {
  return String(n).padStart(ID_DIGITS, "0");
}

/** Starts measuring time, and the processor time of this process and the server together. */
function startMeter(serverPid: number | undefined): () => Cost {
  const serverMs = () => (serverPid === undefined ? 0 : cpuMsWithChildren(serverPid));
  const serverBefore = serverMs();
  const before = process.cpuUsage();
  const start = performance.now();
  return () => {
    const ms = performance.now() - start;
    const { user, system } = process.cpuUsage(before);
    return { ms, cpuMs: (user + system) / 1000 + serverMs() - serverBefore };
  };
}

const long: Load = async (system, { count, serverPid }) => {
  const windowSteps = Math.min(WINDOW_STEPS, Math.floor(count / 2));
  const windows: Cost[] = [];
  let readMeter: (() => Cost) | undefined;
  const run = await system.define(async (flow, length) => {
    let done = 0;
    for (let n = 0; n < length; n++) {
      // Measure inside the step, because a replay repeats the code around it.
      done += await flow.step(`step-${n}`, async () => {
        if (n === 0 || n === length - windowSteps) readMeter = startMeter(serverPid);
        if (n === windowSteps - 1 || n === length - 1) windows.push(must(readMeter)());
        return 1;
      });
      if (done % STEPS_PER_SLEEP === 0) await flow.sleep(`sleep-${n}`, SLEEP_MS);
    }
    return done;
  });
  // Without a warm-up, compiling would make the first steps expensive and hide any growth.
  await run("warm-up", Math.min(count, WARM_UP_STEPS));
  assert.equal(await run("long", count), count);
  const first = must(windows.at(-2));
  const last = must(windows.at(-1));
  const sleptMs = Math.floor((windowSteps - 1) / STEPS_PER_SLEEP) * SLEEP_MS;
  return {
    firstMs: first.ms - sleptMs,
    lastMs: last.ms - sleptMs,
    growth: (last.ms - sleptMs) / (first.ms - sleptMs),
    firstCpuMs: first.cpuMs,
    lastCpuMs: last.cpuMs,
    cpuGrowth: last.cpuMs / first.cpuMs,
  };
};

/** Returns random text, because PostgreSQL would compress a repeated character. */
async function largeResult(): Promise<string> {
  return randomBytes((STEP_BYTES * 3) / 4).toString("base64");
}

const large: Load = async (system, { count, serverPid }) => {
  const run = await system.define(async (flow, length) => {
    let bytes = 0;
    for (let n = 0; n < length; n++) bytes += (await flow.step(`step-${n}`, largeResult)).length;
    return bytes;
  });
  await run("warm-up", 0);
  const readMeter = startMeter(serverPid);
  assert.equal(await run("large", count), count * STEP_BYTES);
  return readMeter();
};

const short: Load = async (system, { count, serverPid }) => {
  const run = await system.define(async (flow, n) => {
    const a = await flow.step("a", async () => n + 1);
    const b = await flow.step("b", async () => a + 1);
    return flow.step("c", async () => b + 1);
  });
  await callAll(count / 2, CALLERS, (n) => run(`warm-up-${n}`, n));
  const readMeter = startMeter(serverPid);
  await callAll(count, CALLERS, async (n) => assert.equal(await run(`run-${n}`, n), n + 3));
  const { ms, cpuMs } = readMeter();
  return { perSecond: (count * 1000) / ms, cpuMs: cpuMs / count };
};

const list: Load = async (system, { count, serverPid }) => {
  const failed = Array.from(
    { length: Math.ceil(count / FAILED_EVERY) },
    (_, n) => n * FAILED_EVERY,
  );
  const expected = failed.slice(-LISTED_RUNS).toReversed().map(runId);
  const times: number[] = [];
  const readMeter = startMeter(serverPid);
  for (let n = 0; n < LISTINGS; n++) {
    const start = performance.now();
    const ids = await system.listFailed(LISTED_RUNS);
    times.push(performance.now() - start);
    assert.deepEqual(ids, expected);
  }
  return { cpuMs: readMeter().cpuMs / LISTINGS, firstMs: must(times[0]), ms: median(times) };
};

const loads: Readonly<Record<string, Load>> = { long, large, short, list };

export const runWorkflowLoad: Load = (system, options) =>
  must(loads[options.load])(system, options);
