/**
 * Measures how long large operations of the embedded library block the event loop.
 *
 *   npm run bench -- turns --size 500000 [--only select]
 *
 * `size` points are written as objects and as text, and queried in many ways. A fifth as many keys,
 * ordered map entries and events are written, read, changed and deleted. For each operation, the
 * longest event loop tick is printed in ms. It is the smaller of wall-clock time and processor
 * time, which excludes delays caused by other programs.
 *
 * A function passed to transact() always runs in one tick, however long it takes, as it is atomic.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { open } from "../src/index.ts";
import type { Database, Point, SeriesApi } from "../src/index.ts";

/** The maximum acceptable length of a tick. */
const tickMsMax = 50;

export interface EventLoopStallResult {
  readonly name: string;
  readonly longestMs: number;
  readonly tookMs: number;
}

interface Data {
  readonly db: Database;
  readonly series: SeriesApi;
  readonly size: number;
  readonly now: number;
  /** The data to write, which is generated before any measurement. */
  readonly points: readonly Point[];
  readonly lines: string;
}

type Case = readonly [name: string, run: (data: Data) => Promise<unknown>];

const minute = 60_000;

const selected = [
  "count(v)",
  "distinct(v)",
  "distinct(s)",
  "count(distinct(v))",
  "top(v, 10)",
  "bottom(v, 50000)",
  "top(v, host, 10)",
  "median(v)",
  "percentile(v, 90)",
  "mode(v)",
  "mode(s)",
  "stddev(v)",
  "sample(v, 1000)",
  "histogram(v, 10)",
  "integral(v)",
  "derivative(v)",
  "moving_average(v, 10)",
  "*",
];

const queries = [
  ...selected.map((columns) => `SELECT ${columns} FROM cpu`),
  "SELECT v FROM cpu ORDER BY time DESC",
  "SELECT v FROM cpu WHERE s =~ /7$/",
  "SELECT distinct(w) FROM (SELECT v * 2 AS w FROM cpu)",
  "SELECT max(m) FROM (SELECT mean(v) AS m FROM cpu GROUP BY host)",
  "SELECT count(x) FROM (SELECT cpu.v + mem.v AS x FROM cpu JOIN mem ON host)",
  "SELECT v INTO copy FROM cpu GROUP BY *",
  "DELETE FROM mem WHERE v > 50000",
  "DROP MEASUREMENT mem",
];

const cases: readonly Case[] = [
  ["points as objects", ({ series, points }) => series.write(points)],
  ["points as text", ({ series, lines }) => series.write(lines, { precision: "ms" })],
  [
    "mean() of windows",
    ({ series, size, now }) => {
      const range = `time >= ${now}ms AND time < ${now + size * 10}ms`;
      return series.query(`SELECT mean(v) FROM cpu WHERE ${range} GROUP BY time(20ms)`);
    },
  ],
  ...queries.map((text): Case => [text, ({ series }) => series.query(text)]),
  ["keys: set", ({ db, size }) => inBatches(size / 5, (n) => db.keys.set(`k${n}`, "v"))],
  ["keys: scan", ({ db }) => countOf(db.keys.scan())],
  ["zmap: set", ({ db, size }) => inBatches(size / 5, (n) => db.zmap().set(`k${n}`, "v"))],
  ["zmap: range", ({ db, size }) => db.zmap().range({ limit: size / 5 })],
  ["zmap: delete", ({ db }) => db.zmap().deleteRange({ begin: "k" })],
  ["events: publish", ({ db, size, now }) => publish(db, size / 5, now)],
  ["events: replay", ({ db }) => countOf(db.events.replay({ topic: "t" }))],
  [
    "events: move",
    ({ db, now }) => {
      return db.events.reschedule({ topic: "t", prefix: "later" }, now + 9 * minute);
    },
  ],
  ["events: cancel", ({ db }) => db.events.cancel({ topic: "t", prefix: "later" })],
  ["events: retention", ({ db }) => db.events.runRetention()],
  ["events: delete", ({ db }) => db.events.deleteTopic("t")],
  ["DROP DATABASE m", ({ series }) => series.query("DROP DATABASE m")],
];

/** Runs the cases whose names contain a string in `only`, plus the cases that create the data. */
export async function benchEventLoopStalls(
  size: number,
  only: readonly string[] = [],
): Promise<EventLoopStallResult[]> {
  const directory = mkdtempSync(join(tmpdir(), "cronosdb-turns-"));
  const db = await open(directory);
  try {
    const series = db.series("m");
    await series.createDatabase();
    const now = Date.now();
    const points = pointsOf(size, now);
    const lines = linesOf(size, now);
    const data: Data = { db, series, size, now, points, lines };
    const found: EventLoopStallResult[] = [];
    for (const [name, run] of cases) {
      const isMaking = /^points|set$|publish$/.test(name);
      const isWanted = only.length === 0 || only.some((text) => name.includes(text));
      if (isMaking || isWanted) found.push({ name, ...(await longestTick(() => run(data))) });
      if (name === "points as text") Object.assign(data, { points: [], lines: "" });
    }
    return found;
  } finally {
    await db.close();
    rmSync(directory, { recursive: true });
  }
}

async function longestTick(
  run: () => Promise<unknown>,
): Promise<Omit<EventLoopStallResult, "name">> {
  let longestMs = 0;
  let isDone = false;
  const start = performance.now();
  let wall = start;
  let busy = processorMs();
  const note = (): void => {
    const wallNow = performance.now();
    const busyNow = processorMs();
    longestMs = Math.max(longestMs, Math.min(wallNow - wall, busyNow - busy));
    wall = wallNow;
    busy = busyNow;
    if (!isDone) setImmediate(note);
  };
  setImmediate(note);
  await run().finally(() => {
    isDone = true;
    note();
  });
  return { longestMs, tookMs: performance.now() - start };
}

function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

function pointsOf(size: number, now: number): Point[] {
  return Array.from({ length: size }, (_, n) => ({
    measurement: "cpu",
    tags: { host: `h${n % 100}` },
    fields: { v: (n * 7919) % 100_003, s: `t${n % 50_000}` },
    time: now + n * 10,
  }));
}

function linesOf(size: number, now: number): string {
  return Array.from({ length: size }, (_, n) => {
    return `mem,host=h${n % 100} v=${(n * 7919) % 100_003} ${now + n * 10}`;
  }).join("\n");
}

async function inBatches(count: number, write: (n: number) => Promise<unknown>): Promise<void> {
  for (let n = 0; n < count; n += 1000) {
    await Promise.all(Array.from({ length: Math.min(1000, count - n) }, (_, i) => write(n + i)));
  }
}

async function publish(db: Database, count: number, now: number): Promise<void> {
  for (let n = 0; n < count; n += 1000) {
    const events = Array.from({ length: Math.min(1000, count - n) }, (_, i) => {
      const isLater = i % 2 === 1;
      const id = `${isLater ? "later" : "now"}-${n + i}`;
      return { topic: "t", id, at: isLater ? now + minute * 60 : now, payload: "x".repeat(100) };
    });
    await db.events.publishBatch(events);
  }
}

async function countOf(things: AsyncIterable<unknown>): Promise<number> {
  let count = 0;
  for await (const _ of things) count++;
  return count;
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      size: { type: "string", default: "500000" },
      only: { type: "string", multiple: true },
    },
  });
  const found = await benchEventLoopStalls(Number(values.size), values.only);
  for (const { name, longestMs, tookMs } of found) {
    const mark = longestMs > tickMsMax ? "  ← too long" : "";
    const figures = `${longestMs.toFixed(0).padStart(6)} ms of ${tookMs.toFixed(0).padStart(6)}`;
    process.stdout.write(`${figures}  ${name}${mark}\n`);
  }
  process.exitCode = found.every(({ longestMs }) => longestMs <= tickMsMax) ? 0 : 1;
}

if (process.argv[1] === import.meta.filename) await main();
