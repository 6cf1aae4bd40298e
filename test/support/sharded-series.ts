/** A time-series database "db" on simulated shards. All times are in seconds. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { Engine } from "../../src/engine/engine.ts";
import { OFFLOADED_BODY_BYTES_MIN } from "../../src/sharding/points/line-protocol-distributor.ts";
import { parseQuery } from "../../src/influxql/parse.ts";
import {
  POINT_TIME_NS_MAX,
  POINT_TIME_NS_MIN,
} from "../../src/models/series/catalog/series-time.ts";
import type { WriteReport } from "../../src/models/series/lines/write-report.ts";
import { SimulatedShards } from "./simulated-shards.ts";
import type { SimulatedShardsOptions } from "./simulated-shards.ts";

/** The time at which a simulated clock starts. */
export const START_SECONDS = Date.UTC(2030, 0, 1) / 1_000;
export const hosts = Array.from({ length: 12 }, (_, n) => `h${String(n).padStart(2, "0")}`);

/** Returns line protocol with one point for each host. */
export function pointPerHost(fields: string, second: number, name = "m"): string {
  return hosts.map((host) => `${name},host=${host} ${fields} ${second}`).join("\n");
}

/** Repeats the lines until the body is large enough to be parsed by another process. */
export function repeatToDirectWriteSize(lines: string): string {
  return `${lines}\n`.repeat(Math.ceil(OFFLOADED_BODY_BYTES_MIN / lines.length));
}

export class SeriesShards {
  readonly all: SimulatedShards;

  constructor(all: SimulatedShards) {
    this.all = all;
  }

  static async start(
    t: TestContext,
    plan: SimulatedShardsOptions = { count: 3 },
  ): Promise<SeriesShards> {
    const series = new SeriesShards(await SimulatedShards.start(t, plan));
    await series.ask("CREATE DATABASE db");
    return series;
  }

  get engine(): Engine {
    return this.all.engine(0);
  }

  /** Runs a query and returns a line per row or error. Rows start with their series' tags. */
  async query(text: string): Promise<string[]> {
    const place = { database: "db", policy: "", isReadOnly: false, chunkRows: 1_000 };
    const lines: string[] = [];
    for await (const event of this.engine.queries.run({
      statements: parseQuery(text),
      text,
      ...place,
    })) {
      if (event.kind === "series") {
        const { tags = [], columns, rows } = event.series;
        for (const row of rows) {
          const cells = row.map((cell, at) => {
            return columns[at] === "time" ? Number(cell) / 1e9 : (cell ?? "-");
          });
          lines.push([...tags.map(([, value]) => value), ...cells].join(" "));
        }
      } else if (event.error !== undefined) lines.push(`error: ${event.error}`);
    }
    return lines;
  }

  /** Writes lines with the options of an HTTP write, without advancing the clock. */
  post(lines: string, precision = "s"): Promise<WriteReport> {
    const request = { database: "db", precision, isStrict: true, isUnordered: true };
    return this.engine.seriesWrites.write({ ...request, lines: Buffer.from(lines) });
  }

  /** Runs a query and advances the clock until it completes. */
  ask(text: string): Promise<string[]> {
    return this.all.until(this.query(text));
  }

  write(lines: string, precision = "s"): Promise<WriteReport> {
    return this.all.until(this.post(lines, precision));
  }

  /** Repeats a write up to four times until it bypasses the outbox. Returns whether it did. */
  async warmUp(lines: string): Promise<boolean> {
    for (let tries = 0; tries < 4; tries++) if (!(await this.usesOutbox(lines))) return true;
    return false;
  }

  async usesOutbox(lines: string): Promise<boolean> {
    const { outbox } = this.engine.seriesModels.spread;
    let isUsed = false;
    const add = outbox.add.bind(outbox);
    outbox.add = (...given) => {
      isUsed = true;
      add(...given);
    };
    await this.write(lines).finally(() => Reflect.deleteProperty(outbox, "add"));
    return isUsed;
  }

  /** Counts the points on each shard, including those of series that are not in the index. */
  async stored(): Promise<number[]> {
    const { seriesModels } = this.engine;
    await this.all.until(seriesModels.points.seal());
    const counts: number[] = [];
    for (const shard of this.all.storages.keys()) {
      const { storage, own } = this.all.engine(shard).seriesModels;
      await this.all.until(storage.seal());
      const places = new Map<string, { policyId: number; seriesId: number }>();
      for (const { policyId, startHour } of storage.windows()) {
        for (const seriesId of await this.all.until(own.seriesIn({ policyId, startHour }))) {
          places.set(`${policyId} ${seriesId}`, { policyId, seriesId });
        }
      }
      const view = storage.view();
      const batches = [...places.values()].flatMap((place) => {
        const scan = view.scan({ ...place, measurementId: 0 }, [], {
          from: POINT_TIME_NS_MIN,
          to: POINT_TIME_NS_MAX,
        });
        return Array.from(scan, ({ count }) => count);
      });
      view.release();
      counts.push(sum(batches));
    }
    return counts;
  }
}

export function sum(numbers: readonly number[]): number {
  return numbers.reduce((all, each) => all + each, 0);
}

/** Asserts that `run` has the same result on one shard as on three, and returns the result. */
export async function assertSameAsSingleShard<T>(
  t: TestContext,
  run: (series: SeriesShards) => Promise<T>,
): Promise<T> {
  const one = await run(await SeriesShards.start(t, { count: 1 }));
  assert.deepEqual(await run(await SeriesShards.start(t)), one);
  return one;
}
