/**
 * Measures operations by id among few and many pending events. --events 10000,1000000
 *
 * An embedded database on disk is loaded with events of 256 B that are due in 20 to 30 days, in
 * batches of 100. Each operation is called sequentially for 200 ids: once right away ("young"), and
 * again after reopening with the clock 8 days ahead, past the deduplication window ("old").
 * Finally, 20,000 events are cancelled by tag while a timer measures event loop stalls.
 */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import type { EventInput, EventsApi } from "../src/engine/events/events-api.ts";
import { openWithClock } from "../src/engine/open/open.ts";
import { RealClock } from "../src/ports/real-clock.ts";
import { withDirectory } from "./support/cronosdb.ts";
import { formatMeasurement, median } from "./support/figures.ts";
import type { Measurements } from "./support/figures.ts";
import { StallMonitor } from "./support/stalls.ts";

const topic = "reminders";
const dayMs = 86_400_000;
const batchSize = 100;
const taggedMax = 20_000;
const payload = Buffer.alloc(256, "cronosdb");
const firstDue = Date.now() + 20 * dayMs;

export interface ByIdResult {
  readonly events: number;
  /** The median latency of each operation, in ms. */
  readonly young: Measurements;
  readonly old: Measurements;
  readonly byTag: { readonly cancelled: number; readonly ms: number; readonly waitMs: number };
}

/** Calls the database and returns whether the result is correct. */
type Operation = (events: EventsApi, known: EventInput, unknown: EventInput) => Promise<boolean>;

const operations: Readonly<Record<string, Operation>> = {
  get: async (events, { id }) => (await events.get(topic, id)) !== undefined,
  "get, unknown id": async (events, _, { id }) => (await events.get(topic, id)) === undefined,
  eventState: async (events, { id }) => (await events.eventState(topic, id)) === "pending",
  "publish, duplicate": async (events, known) => (await events.publish(known)).duplicate,
  reschedule: async (events, { id }) => {
    return (await events.reschedule({ topic, ids: [id] }, firstDue)) === 1;
  },
  "cancel, unknown id": async (events, _, { id }) => {
    return (await events.cancel({ topic, ids: [id] })) === 0;
  },
  "replace, new id": async (events, _, unknown) => {
    return (await events.publish(unknown, { replace: true })).replaced === undefined;
  },
  replace: async (events, known) => {
    return (await events.publish(known, { replace: true })).replaced === "pending";
  },
  cancel: async (events, { id }) => (await events.cancel({ topic, ids: [id] })) === 1,
};

/** Loads `count` events and calls each operation `calls` times. */
export function benchById(count: number, calls = 200): Promise<ByIdResult> {
  return withDirectory(async (directory) => {
    const eventAt = (n: number): EventInput => eventOf(n, count);
    let db = await openWithClock(new RealClock(), directory, {});
    try {
      for (let first = 0; first < count; first += batchSize) {
        const length = Math.min(batchSize, count - first);
        await db.events.publishBatch(Array.from({ length }, (_, k) => eventAt(first + k)));
      }
      const young = await measure(db.events, { count, calls, round: 0 });
      await db.close();
      db = await openWithClock(new RealClock(() => Date.now() + 8 * dayMs), directory, {});
      // Retention renews the id index entries of old pending events and drops the expired entries.
      await db.events.runRetention();
      const old = await measure(db.events, { count, calls, round: 1 });
      const stalls = new StallMonitor();
      const start = performance.now();
      const cancelled = await db.events.cancel({ topic, meta: { campaign: "autumn" } });
      const byTag = { cancelled, ms: performance.now() - start, waitMs: stalls.end().longest };
      return { events: count, young, old, byTag };
    } finally {
      await db.close();
    }
  });
}

/** Times each operation. Every call uses a different event, so operations do not interfere. */
async function measure(
  events: EventsApi,
  { count, calls, round }: { readonly count: number; readonly calls: number; round: number },
): Promise<Measurements> {
  const figures: Record<string, number> = {};
  const all = Object.entries(operations);
  for (const [index, [name, operation]] of all.entries()) {
    const times: number[] = [];
    for (let call = 0; call < calls; call++) {
      const n = Math.floor((call * count) / calls) + round * all.length + index;
      const known = eventOf(n, count);
      const unknown = eventOf(count + n, count);
      const start = performance.now();
      const isRight = await operation(events, known, unknown);
      times.push(performance.now() - start);
      assert.ok(isRight, `${name} of event ${n}`);
    }
    figures[name] = median(times);
  }
  return figures;
}

/** Builds event `n`. Due times are scattered by a hash, and tagged events are evenly spaced. */
function eventOf(n: number, count: number): EventInput {
  const spread = (Math.imul(n, 2_654_435_761) >>> 0) / 2 ** 32;
  const at = firstDue + Math.floor(spread * 10 * dayMs);
  const every = Math.ceil(count / taggedMax);
  const campaign = n < count && n % every === every - 1 ? "autumn" : "spring";
  return { topic, id: `reminder-${n}`, at, payload, meta: { campaign } };
}

function print(results: readonly ByIdResult[]): void {
  const line = (name: string, cells: readonly string[]): void => {
    console.log(name.padEnd(20) + cells.map((cell) => cell.padStart(18)).join(""));
  };
  const sizes = results.map(({ events }) => formatMeasurement(events));
  line(
    "median ms",
    sizes.flatMap((size) => [`${size} young`, `${size} old`]),
  );
  for (const name of Object.keys(operations)) {
    const figures = results.flatMap(({ young, old }) => [young[name] ?? 0, old[name] ?? 0]);
    line(name, figures.map(formatMeasurement));
  }
  for (const { events, byTag } of results) {
    const [ms, waitMs] = [byTag.ms, byTag.waitMs].map(formatMeasurement);
    console.log(`${byTag.cancelled} of ${events} by tag: ${ms} ms, longest wait ${waitMs} ms`);
  }
}

if (process.argv[1] === import.meta.filename) {
  const options = { events: { type: "string", default: "10000,1000000" } } as const;
  const results: ByIdResult[] = [];
  for (const count of parseArgs({ options }).values.events.split(",")) {
    results.push(await benchById(Number(count)));
  }
  print(results);
}
