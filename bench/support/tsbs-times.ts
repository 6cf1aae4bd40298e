/**
 * Times the TSBS queries on servers that run side by side. The query types rotate, and in each
 * round every server gets the same few queries, so that machine noise affects all servers equally.
 */
import { Agent, get } from "node:http";
import { gunzipSync } from "node:zlib";
import type { Random } from "../../src/ports/random.ts";
import { median } from "./figures.ts";
import type { Measurements } from "./figures.ts";
import type { EngineName, MetricsEngine } from "./metrics-engines.ts";
import type { TsbsShape } from "./tsbs-data.ts";
import { queryTypes } from "./tsbs-queries.ts";

const TURN_QUERIES = 5;
/** The time slice of a query type. A type that has used it waits until the others catch up. */
const TYPE_MS = 1000;

/** The median latency in ms, by engine and query type. */
export type QueryTimes = Readonly<Partial<Record<EngineName, Measurements>>>;

interface Phase {
  readonly shape: TsbsShape;
  readonly random: Random;
  /** The total number of queries across all types. Each type runs at least once. */
  readonly queries: number;
}

export async function timeQueries(
  engines: readonly MetricsEngine[],
  { shape, random, queries }: Phase,
): Promise<QueryTimes> {
  const agent = new Agent({ keepAlive: true });
  const types = Object.entries(queryTypes).map(([name, make]) => {
    return { name, make, spentMs: 0, turns: 0, times: engines.map((): number[] => []) };
  });
  const length = Math.min(TURN_QUERIES, Math.ceil(queries / types.length));
  for (let turn = 0; turn < Math.max(types.length, queries / length); turn++) {
    const type = types.reduce((a, b) => {
      const order = Math.floor(a.spentMs / TYPE_MS) - Math.floor(b.spentMs / TYPE_MS);
      return (order || a.turns - b.turns) <= 0 ? a : b;
    });
    type.turns++;
    const texts = Array.from({ length }, () => type.make(shape, random));
    for (const [at, engine] of engines.entries()) {
      for (const text of texts) {
        const ms = await timeQuery(engine, agent, text);
        type.times[at]?.push(ms);
        type.spentMs += ms;
      }
    }
  }
  agent.destroy();
  const mediansOf = (at: number): Measurements =>
    Object.fromEntries(types.map(({ name, times }) => [name, median(times[at] ?? [])]));
  return Object.fromEntries(engines.map(({ name }, at) => [name, mediansOf(at)]));
}

/** Returns the time to the last byte in ms. It avoids fetch(), whose overhead would dominate. */
function timeQuery({ url }: MetricsEngine, agent: Agent, q: string): Promise<number> {
  const target = new URL(`${url}/query?${new URLSearchParams({ db: "benchmark", q })}`);
  return new Promise((resolve, reject) => {
    const start = performance.now();
    get(target, { agent, headers: { "accept-encoding": "gzip" } }, (response) => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk)).on("error", reject);
      response.on("end", () => {
        const ms = performance.now() - start;
        const sent = Buffer.concat(chunks);
        const body = response.headers["content-encoding"] === "gzip" ? gunzipSync(sent) : sent;
        if (response.statusCode === 200 && !body.includes('"error"')) resolve(ms);
        else reject(new Error(`${q}: ${response.statusCode} ${body.toString("utf8", 0, 300)}`));
      });
    }).on("error", reject);
  });
}
