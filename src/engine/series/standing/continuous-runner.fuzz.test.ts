/**
 * Checks that continuous queries count every point, by comparing them with the same SELECT run
 * directly. Writes are delayed, late or corrected, series are sparse, and the process or the
 * machine crashes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedNode } from "../../../../test/support/simulated-node.ts";
import { reportSeedOnFailure, rounds, seeds } from "../../../../test/support/torture.ts";
import { nextTick } from "../../../../test/support/test-shard.ts";
import { must } from "../../../base/assert.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import type { Engine } from "../../engine.ts";
import { localQueryCaller } from "../results/query-caller.ts";

const GROUP_MS = 10_000;
const HOUR_MS = 3_600_000;
const HOSTS = 4;
const STEPS = rounds(20, 60);

interface Query {
  /** The name of the target measurement and of its column. */
  readonly name: string;
  readonly select: string;
  /** The source measurement. Default: cpu. */
  readonly from?: string;
  readonly where?: string;
  /** The fill mode. Default: none. */
  readonly fill?: string;
  readonly resample?: string;
  /** Whether the query has no GROUP BY time. */
  readonly copies?: true;
}

const overlapping = "RESAMPLE EVERY 5s FOR 15s";
const rates = "(SELECT non_negative_difference(v) AS d FROM cpu GROUP BY host)";
const queries: readonly Query[] = [
  { name: "counts", select: "count(v)" },
  { name: "sums", select: "sum(v)", resample: overlapping },
  { name: "steps", select: "difference(sum(v))" },
  { name: "slopes", select: "derivative(max(v))", where: "v > 3", resample: overlapping },
  { name: "averages", select: "moving_average(sum(v), 3)" },
  { name: "totals", select: "cumulative_sum(sum(v))", where: "v > 2" },
  { name: "areas", select: "integral(v)", where: "v > 1" },
  { name: "held", select: "max(v)", where: "v > 5", fill: "previous" },
  { name: "lines", select: "mean(v)", where: "v > 3", fill: "linear" },
  { name: "rises", select: "sum(d)", from: rates },
  { name: "high", select: "count(v)", where: "v > 5" },
  { name: "copied", select: "v", where: "v > 5", copies: true },
  // These queries read the results of other queries.
  { name: "again", select: "sum(high)", from: "high", resample: overlapping },
  { name: "later", select: "difference(sum(copied))", from: "copied" },
  { name: "twice", select: "again", from: "again", copies: true },
];

/** Returns a query's SELECT, with an INTO clause or a time range. */
function selectOf(query: Query, { into = "", range = "" }): string {
  const { name, select, from = "cpu", where = "", fill = "none", copies } = query;
  const conditions = [range, where].filter((part) => part !== "").join(" AND ");
  const groups = copies ? "host" : `time(${GROUP_MS}ms), host FILL(${fill})`;
  const source = `${from} ${conditions && `WHERE ${conditions}`}`;
  return `SELECT ${select} AS ${name} ${into} FROM ${source} GROUP BY ${groups}`;
}

class World {
  readonly node: SimulatedNode;
  engine: Engine;
  readonly start: number;
  /** Hosts and times that were written to. */
  readonly #written: (readonly [host: number, time: number])[] = [];

  constructor(node: SimulatedNode, engine: Engine) {
    this.node = node;
    this.engine = engine;
    this.start = Math.ceil(node.clock.now() / HOUR_MS) * HOUR_MS;
  }

  async ask(text: string): Promise<(readonly unknown[])[]> {
    const rest = { database: "db", policy: "", isReadOnly: false, chunkRows: 1000 };
    const request = { statements: parseQuery(text), text, asker: localQueryCaller, ...rest };
    const rows: unknown[][] = [];
    for await (const event of this.engine.queries.run(request)) {
      if (event.kind === "end") assert.equal(event.error, undefined, text);
      else if (event.kind === "series") {
        const tags = event.series.tags.map(([, value]) => value);
        rows.push(...event.series.rows.map((row) => [...tags, ...row]));
      }
    }
    return rows;
  }

  /** Some writes are acknowledged as time advances, and some never are. */
  write(lines: readonly string[]): void {
    const { seriesWrites } = this.engine;
    const written = seriesWrites.write({
      database: "db",
      precision: "ms",
      lines: Buffer.from(lines.join("\n")),
    });
    written.catch(() => {});
  }

  /** The higher the number of a host, the more of its groups are empty. */
  point(time: number): string {
    const { random } = this.node;
    const host = Math.min(random.below(HOSTS), random.below(HOSTS));
    this.#written.push([host, time]);
    return `cpu,host=${host} v=${random.below(10)} ${time}`;
  }

  correction(): string {
    const { random } = this.node;
    const [host, time] = must(this.#written[random.below(this.#written.length)]);
    return `cpu,host=${host} v=${random.below(10)} ${time}`;
  }

  async pass(ms: number): Promise<void> {
    await this.node.clock.advance(ms);
    for (let turns = 0; turns < 10; turns++) await nextTick();
  }

  async restart(): Promise<void> {
    const { random } = this.node;
    this.node.die(random.below(2) === 0 ? "kill" : "power loss", random.below(60_000));
    this.engine = await this.node.open();
  }

  /**
   * Compares the results with one SELECT over the whole time. cumulative_sum() restarts every hour.
   */
  async check(query: Query, end: number): Promise<void> {
    const { name } = query;
    assert.ok(end <= this.start + HOUR_MS);
    const range = `time >= ${this.start}ms AND time < ${end}ms`;
    const kept = await this.ask(`SELECT ${name} FROM ${name} WHERE ${range} GROUP BY host`);
    const asked = await this.ask(selectOf(query, { range }));
    assert.deepEqual(textsOf(kept), textsOf(asked), name);
  }
}

/** Floating-point sums vary slightly with their starting point. */
function textsOf(rows: readonly (readonly unknown[])[]): string[] {
  return rows.flatMap(([host, time, value]) => {
    return value === null ? [] : [`${String(host)} ${String(time)} ${Number(value).toFixed(6)}`];
  });
}

async function run(seed: number): Promise<void> {
  const node = new SimulatedNode(seed);
  const { random } = node;
  const world = new World(node, await node.open());
  await world.pass(world.start - node.clock.now());
  await world.ask("CREATE DATABASE db");
  for (const query of queries) {
    const { name, resample = "" } = query;
    const body = selectOf(query, { into: `INTO ${name}` });
    await world.ask(`CREATE CONTINUOUS QUERY ${name} ON db ${resample} BEGIN ${body} END`);
  }
  await world.pass(200);
  for (let step = 0; step < STEPS; step++) {
    const now = node.clock.now();
    // Writes stay in flight for up to 200 ms.
    const lines = Array.from({ length: 2 }, () => world.point(now - random.below(200)));
    if (random.below(3) === 0) {
      // Write a late point, often exactly at the start of a window.
      const time = world.start + random.below(now - world.start);
      lines.push(world.point(random.below(2) === 0 ? time : time - (time % GROUP_MS)));
    }
    for (let count = random.below(3); count > 0; count--) lines.push(world.correction());
    world.write(lines);
    if (random.below(12) === 0) await world.restart();
    // Advance the time, often to just after the end of a window.
    const toEnd = GROUP_MS - (node.clock.now() % GROUP_MS);
    await world.pass(random.below(2) === 0 ? toEnd + random.below(3) : random.below(3000));
  }
  const end = Math.floor(node.clock.now() / GROUP_MS + 2) * GROUP_MS;
  // Each query in a chain adds its own delay.
  for (let passes = 0; passes < 8; passes++) await world.pass(GROUP_MS);
  for (const query of queries) await world.check(query, end);
  await world.engine.close();
}

test("every result of a continuous query equals the result of the same SELECT", async () => {
  for (const seed of seeds(1, 200)) await reportSeedOnFailure(seed, () => run(seed));
});
