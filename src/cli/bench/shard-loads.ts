/** Defines the workloads of `cronosdb bench shards`. Each returns its operations per second. */
import { setTimeout as sleep } from "node:timers/promises";
import { CronosError } from "../../base/errors.ts";
import { HttpClient } from "../http-client.ts";
import { resolveBenchOptions } from "./bench-options.ts";
import { isBenchFreeOfErrors } from "./bench-result.ts";
import {
  createPipelineSenders,
  measureThroughput,
  parseRespAddress,
  withRespConnections,
} from "./closed-loops.ts";
import type { RespPipelineFactory, BenchTiming } from "./closed-loops.ts";
import type { BenchServerAddresses } from "./temporary-server.ts";
import { runBench } from "./run-bench.ts";

const CONNECTIONS = 12;
/**
 * The number of keys. It is small so that the store's bursts of background work do not dominate.
 */
export const BENCH_KEY_COUNT = 10_000;
/** Two hash tags that map to different shards. With two shards, the first tag maps to shard 0. */
export const BENCH_HASH_TAGS = ["{b}", "{a}"] as const;
export const BENCH_VALUE = "x".repeat(64);
const DEPTH = 64;
/**
 * The number of clients in the transaction workload. Each transaction waits for several disk
 * writes, so fewer clients would measure latency, not throughput.
 */
const TRANSACTION_CLIENTS = 50;
const HOSTS = 100;
const FIELDS = Array.from({ length: 10 }, (_, at) => `usage_${at}`);
/**
 * The number of points per host in a request body, 10 s apart. `QUERIED_BODIES` bodies cover the 12
 * hours that are queried.
 */
const BODY_POINTS = 48;
const QUERIED_BODIES = 90;
/** Runs shorter than this are smoke tests, and load only part of the queried data to save time. */
const ALL_QUERIED_FROM_MS = 1_000;
const BEGIN_S = Date.UTC(2024, 0, 1) / 1_000;

export type ShardWorkload = (server: BenchServerAddresses, timing: BenchTiming) => Promise<number>;

const sets: ShardWorkload = (server, timing) => {
  const pipeline = () =>
    Array.from({ length: DEPTH }, () => ["SET", randomBenchKey(), BENCH_VALUE]);
  return commands(server, { timing, clients: CONNECTIONS, pipeline });
};

/** Runs MSET on two keys, which are on different shards if the server has several. */
export const transactionWorkload: ShardWorkload = (server, timing) => {
  const pipeline = () => [
    ["MSET", ...BENCH_HASH_TAGS.flatMap((tag) => [tag + randomBenchKey(), BENCH_VALUE])],
  ];
  return commands(server, { timing, clients: TRANSACTION_CLIENTS, pipeline });
};

/** Publishes events. The topics are distributed across the shards during the warm-up. */
const events: ShardWorkload = async (server, timing) => {
  const address = server.grpc;
  const load = { topics: 12, publishers: 48, connections: CONNECTIONS, subscribers: 0 };
  const times = { delayMs: 3_600_000, durationMs: timing.warmUpMs + timing.durationMs };
  let warm = { stored: 0, elapsedMs: 0 };
  const running = runBench(resolveBenchOptions("harness", { address, ...load, ...times }), {
    progress: (progress) => void (progress.elapsedMs <= timing.warmUpMs && (warm = progress)),
  });
  const [result] = await Promise.all([
    running,
    balanceTopicsAcrossShards(server, load.topics, running),
  ]);
  if (!isBenchFreeOfErrors(result))
    throw new CronosError("UNAVAILABLE", "The server has refused events");
  const { published } = result;
  return ((published.events - warm.stored) * 1_000) / (published.ms - warm.elapsedMs);
};

const values: ShardWorkload = async (server, timing) => {
  await post(server, "/query?q=CREATE+DATABASE+written");
  let bodies = 0;
  const write = async (): Promise<number> => {
    await post(server, "/write?db=written&precision=s", bodyOf(bodies++));
    return BODY_POINTS * HOSTS * FIELDS.length;
  };
  return measureThroughput(
    timing,
    Array.from({ length: CONNECTIONS }, () => write),
  );
};

/** Runs the TSBS query double-groupby-all: the mean of all fields by hour and host. */
const queries: ShardWorkload = async (server, timing) => {
  await post(server, "/query?q=CREATE+DATABASE+asked");
  const share = Math.min(1, timing.durationMs / ALL_QUERIED_FROM_MS);
  for (let body = 0; body < QUERIED_BODIES * share; body++) {
    await post(server, "/write?db=asked&precision=s", bodyOf(body));
  }
  const means = FIELDS.map((name) => `mean(${name})`);
  const end = QUERIED_BODIES * BODY_POINTS * 10;
  const range = `time >= ${BEGIN_S}s AND time < ${BEGIN_S + end}s`;
  const text = `SELECT ${means.join()} FROM cpu WHERE ${range} GROUP BY time(1h), host`;
  const path = `/query?db=asked&q=${encodeURIComponent(text)}`;
  const ask = () => post(server, path).then(() => 1);
  return measureThroughput(timing, [ask, ask, ask, ask]);
};

export const shardWorkloads = [
  { name: "sets", title: "SET/s", load: sets },
  { name: "transactions", title: "MSET/s of two keys", load: transactionWorkload },
  { name: "events", title: "events/s published", load: events },
  { name: "values", title: "values/s written", load: values },
  { name: "queries", title: "double-groupby-all/s", load: queries },
] as const;

/**
 * Waits until `count` topics exist, then distributes them evenly across the shards. The server's
 * automatic balancing would take longer. Gives up when `load` settles.
 */
export async function balanceTopicsAcrossShards(
  server: Pick<BenchServerAddresses, "http">,
  count: number,
  load: Promise<unknown>,
): Promise<void> {
  const state = { isOver: false };
  const client = new HttpClient(server.http);
  const read = async <Answer>(name: string): Promise<Answer> => {
    return JSON.parse(await (await client.send({ path: `/api/v1/${name}` })).text()) as Answer;
  };
  void Promise.allSettled([load]).then(() => (state.isOver = true));
  const { shards = [] } = await read<{ shards?: unknown[] }>("shards");
  while (shards.length > 1 && !state.isOver) {
    const { topics } = await read<{ topics: { topic: string }[] }>("topics");
    if (topics.length < count) await sleep(20);
    else {
      for (const [at, { topic }] of topics.entries()) {
        const body = { topic, shard: at % shards.length };
        await (await client.send({ path: "/api/v1/shards/move", body })).text();
      }
      return;
    }
  }
}

function commands(
  { resp }: BenchServerAddresses,
  load: {
    readonly timing: BenchTiming;
    readonly clients: number;
    readonly pipeline: RespPipelineFactory;
  },
): Promise<number> {
  return withRespConnections(parseRespAddress(resp), load.clients, (links) => {
    return measureThroughput(load.timing, createPipelineSenders(links, load.pipeline));
  });
}

async function post({ http }: BenchServerAddresses, path: string, body = ""): Promise<void> {
  const answer = await new HttpClient(http).send({ path, body });
  const text = await answer.text();
  if (answer.ok && !text.includes('"error"')) return;
  throw new CronosError(
    "UNAVAILABLE",
    `The server answers ${answer.status}: ${text.slice(0, 300)}`,
  );
}

export function randomBenchKey(): string {
  return `key:${Math.floor(Math.random() * BENCH_KEY_COUNT)}`;
}

/** The field sets are precomputed so that the load generator uses little CPU. */
const fieldTexts = Array.from({ length: HOSTS + BODY_POINTS }, (_, n) => {
  return FIELDS.map((name, at) => `${name}=${(n * 7 + at * 13) % 100}i`).join();
});

function bodyOf(number: number): string {
  let body = "";
  for (let point = 0; point < BODY_POINTS; point++) {
    const time = ` ${BEGIN_S + 10 * (number * BODY_POINTS + point)}\n`;
    for (let host = 0; host < HOSTS; host++) {
      body += `cpu,host=host_${host} ${fieldTexts[host + point]}${time}`;
    }
  }
  return body;
}
