/** An in-memory database for InfluxQL tests, with a simulated clock and recorded warnings. */
import { open } from "../../src/engine/open/open.ts";
import type { MemoryDatabase } from "../../src/engine/open/open.ts";
import { localQueryCaller } from "../../src/engine/series/results/query-caller.ts";
import type { PointSender } from "../../src/engine/series/standing/subscription-sender.ts";
import { parseQuery } from "../../src/influxql/parse.ts";
import { encodeJsonDocument } from "../../src/protocols/http/influx/encode-json.ts";
import { nextTick } from "./test-shard.ts";

export interface SeriesEngine {
  readonly engine: MemoryDatabase;
  readonly warnings: readonly string[];
  /**
   * Runs a query as `user` and returns the JSON response without the outer "results" wrapper. Times
   * are in nanoseconds.
   */
  ask(text: string, user?: string): Promise<string>;
  /** Writes points such as "cpu,host=a v=1 30". Times are seconds since the start, a full hour. */
  write(...points: readonly string[]): Promise<void>;
  /** Advances the clock and waits for the work that this triggers. */
  pass(ms: number): Promise<void>;
  /** Converts seconds since the start of the test to Unix nanoseconds. */
  at(seconds: number): string;
}

export async function openSeriesEngine(sendPoints?: PointSender): Promise<SeriesEngine> {
  const warnings: string[] = [];
  const warn = (message: string): void => void warnings.push(message);
  const engine = await open(":memory:", { warn, ...(sendPoints && { sendPoints }) });
  const hour = 3_600_000;
  await engine.clock.advance(hour - (engine.clock.now() % hour));
  const start = engine.clock.now();
  const at = (seconds: number): string => String(BigInt(start + seconds * 1000) * 1_000_000n);
  const settle = async (): Promise<void> => {
    for (let turns = 0; turns < 20; turns++) await nextTick();
  };
  const ask = async (text: string, user?: string): Promise<string> => {
    const asker = { ...localQueryCaller, user };
    const rest = { database: "db", policy: "", isReadOnly: false, chunkRows: 1000, asker };
    const events = engine.queries.run({ statements: parseQuery(text), text, ...rest });
    let json = "";
    for await (const piece of encodeJsonDocument(events, 1n)) json += piece;
    await settle();
    return json.trim().replace(/^\{"results":\[\{"statement_id":0,?(.*)\}\]\}$/, "$1");
  };
  await ask("CREATE DATABASE db");
  return {
    engine,
    warnings,
    ask,
    at,
    write: async (...points) => {
      const lines = points.map((point) =>
        point.replace(/ ([\d.-]+)$/, (_, seconds) => ` ${at(Number(seconds))}`),
      );
      await engine.seriesWrites.write({ database: "db", lines: Buffer.from(lines.join("\n")) });
      await settle();
    },
    pass: async (ms) => {
      await engine.clock.advance(ms);
      await settle();
    },
  };
}

/** Returns the rows of a measurement as "time host value", with times in seconds. */
export async function measurementRows({ ask, at }: SeriesEngine, name: string): Promise<string[]> {
  const json = await ask(`SELECT * FROM ${name}`);
  const values = /"values":(\[\[.*\]\])/.exec(json)?.[1] ?? "[]";
  const rows = JSON.parse(values.replaceAll(/\[(\d{19})/g, '["$1"')) as unknown[][];
  const start = BigInt(at(0));
  return rows.map(([time, ...rest]) => {
    return [Number((BigInt(String(time)) - start) / 1_000_000_000n), ...rest].join(" ");
  });
}
