/**
 * Measures background work: many topics, TTL collections and schedules, idle and all due at once.
 *
 *   npm run bench -- background [--count 10000] [--checkout PATH]
 *
 * A worker in this process handles the jobs of a server. The times run from their due time until
 * the last one is handled.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { connect } from "../src/index.ts";
import type { RemoteDatabase } from "../src/index.ts";
import { checkoutAt, thisCheckout } from "./support/checkout.ts";
import { withServer } from "./support/cronosdb.ts";
import type { Measurements } from "./support/figures.ts";
import { cpuMs, cpuPercent } from "./support/process-usage.ts";

const DAY_MS = 86_400_000;
const CALLS_AT_ONCE = 200;
/** This zone's time is UTC all year. */
const timeZone = "Atlantic/Reykjavik";

export interface BackgroundOptions {
  readonly count: number;
  /** The time to settle, to measure an idle server, and to prepare due work. */
  readonly waitMs: number;
  readonly checkout: string;
}

async function repeat(count: number, call: (n: number) => Promise<unknown>): Promise<void> {
  for (let from = 0; from < count; from += CALLS_AT_ONCE) {
    const length = Math.min(CALLS_AT_ONCE, count - from);
    await Promise.all(Array.from({ length }, (_, n) => call(from + n)));
  }
}

function withClient<T>(checkout: string, run: (db: RemoteDatabase, pid: number) => Promise<T>) {
  return withServer(async ({ pid, ready }) => {
    const db = await connect(must(ready.grpc));
    return run(db, pid).finally(() => db.close());
  }, checkout);
}

export function benchIdle({ count, waitMs, checkout }: BackgroundOptions): Promise<Measurements> {
  return withClient(checkout, async (db, pid) => {
    const cron = `0 0 1 ${((new Date().getUTCMonth() + 6) % 12) + 1} *`;
    await repeat(count, async (n) => {
      const topic = `t${n}`;
      await db.events.publish({ topic, id: "a", payload: "x", in: DAY_MS });
      await db.events.schedule({ topic, name: "s", cron, timeZone, payload: "x" });
      await db.bucket(topic).createIndex({ at: 1 }, { expireAfterSeconds: DAY_MS / 1000 });
      await db.bucket(topic).insert({ at: new Date() });
    });
    // Retention visits each new topic once, within a minute.
    await sleep(3 * waitMs);
    // V8 compacts the heap once, one to three minutes later. A short measurement would depend on
    // whether it includes that.
    return { cpuPercent: await cpuPercent(pid, 15 * waitMs) };
  });
}

export function benchDue(kind: "jobs" | "schedules", options: BackgroundOptions) {
  const { count, waitMs, checkout } = options;
  return withClient(checkout, async ({ events }, pid): Promise<Measurements> => {
    const at = Math.ceil((Date.now() + waitMs) / 1000) * 1000;
    const date = new Date(at);
    const cron = `${date.getUTCSeconds()} ${date.getUTCMinutes()} ${date.getUTCHours()} * * *`;
    await repeat(count, (n) => {
      const common = { topic: "t", payload: "x" };
      if (kind === "jobs") return events.publish({ ...common, id: `e${n}`, at });
      return events.schedule({ ...common, name: `s${n}`, cron, timeZone });
    });
    if (Date.now() >= at) throw new Error(`Preparing the ${kind} took longer than ${waitMs} ms`);
    const cpuBefore = cpuMs(pid);
    let handled = 0;
    await new Promise<void>((resolve) => {
      events.work({ topic: "t", concurrency: 100 }, () => ++handled === count && resolve());
    });
    return { handled, ms: Date.now() - at, serverCpuMs: cpuMs(pid) - cpuBefore };
  });
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      count: { type: "string", default: "10000" },
      checkout: { type: "string", default: thisCheckout },
    },
  });
  const count = Number(values.count);
  const options = { count, waitMs: 20_000, checkout: checkoutAt(values.checkout) };
  const print = (name: string, result: Measurements) =>
    process.stdout.write(`${name.padEnd(12)}${JSON.stringify(result)}\n`);
  print("jobs", await benchDue("jobs", options));
  print("schedules", await benchDue("schedules", options));
  print("idle", await benchIdle(options));
}

if (process.argv[1] === import.meta.filename) await main();
