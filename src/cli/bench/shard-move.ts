/** Measures client latency and errors while all keys of one shard move to another shard. */
import { randomBytes } from "node:crypto";
import { performance } from "node:perf_hooks";
import { must } from "../../base/assert.ts";
import { HASH_SLOT_COUNT } from "../../base/crc16.ts";
import { CronosError } from "../../base/errors.ts";
import { requestShardAction } from "../cluster/remote-shards.ts";
import { PipelinedRespClient } from "../transfer/pipelined-resp-client.ts";
import type { RespEndpoint } from "../transfer/pipelined-resp-client.ts";
import { parseRespAddress, withRespConnections } from "./closed-loops.ts";
import { Histogram } from "./histogram.ts";
import type { BenchServerAddresses } from "./temporary-server.ts";
import { fetchKeyToShardPortMapper, waitForStableShards } from "./shard-layout.ts";
import { BENCH_HASH_TAGS } from "./shard-loads.ts";

const CLIENTS = 8;
const VALUE_BYTES = 10_240;
const FILL_BATCH_SIZE = 100;
/** The timeout for moving a shard's keys: one minute, plus the time that they take at 1 MB/s. */
const MOVE_MS_MAX = { least: 60_000, perKey: 10 } as const;

export interface ShardMoveStatistics {
  /** The total size of the moved values. */
  readonly bytes: number;
  readonly seconds: number;
  readonly requests: number;
  /** The number of requests that ended in an error, a wrong reply or a lost connection. */
  readonly failed: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /**
   * The highest latency. A blocked client sends nothing, so one long pause barely affects the
   * percentiles.
   */
  readonly maxMs: number;
}

export interface ReadWriteLoadState {
  readonly place: RespEndpoint;
  readonly keys: readonly string[];
  readonly times: Histogram;
  isOver: boolean;
  failed: number;
}

/**
 * Fills shard 0 and moves all slots to shard 1 under load. The server must be empty, with two
 * shards and no move in progress.
 */
export async function measureShardMove(
  server: BenchServerAddresses,
  bytes: number,
): Promise<ShardMoveStatistics> {
  const endpoint = parseRespAddress(server.resp);
  const keys = await keysOfFirstShard(server, Math.ceil(bytes / VALUE_BYTES));
  await withRespConnections(endpoint, 1, ([link]) => fill(must(link), keys));
  const use: ReadWriteLoadState = {
    place: endpoint,
    keys,
    times: new Histogram(),
    isOver: false,
    failed: 0,
  };
  const began = performance.now();
  const move = async (): Promise<number> => {
    await requestShardAction(`http://${server.http}`, "move", {
      shard: 1,
      slots: `0-${HASH_SLOT_COUNT - 1}`,
    });
    const msMax = MOVE_MS_MAX.least + MOVE_MS_MAX.perKey * keys.length;
    const { shards } = await waitForStableShards(server, msMax);
    if (shards[1]?.keys === keys.length) return (performance.now() - began) / 1_000;
    const text = `Shard 1 has ${shards[1]?.keys} keys after the move: expected ${keys.length}`;
    throw new CronosError("UNAVAILABLE", text);
  };
  const moving = move().finally(() => (use.isOver = true));
  const clients = Array.from({ length: CLIENTS }, () => runReadWriteLoad(use));
  const [seconds] = await Promise.all([moving, ...clients]);
  const { times, failed } = use;
  const ms = { p50Ms: times.percentile(0.5), p99Ms: times.percentile(0.99), maxMs: times.max };
  return { bytes: keys.length * VALUE_BYTES, seconds, requests: times.count, failed, ...ms };
}

/**
 * Returns `count` keys distributed over the slots of shard 0, as an application's keys would be.
 */
async function keysOfFirstShard(server: BenchServerAddresses, count: number): Promise<string[]> {
  const portOf = await fetchKeyToShardPortMapper(server);
  const port = portOf(BENCH_HASH_TAGS[0]);
  const keys: string[] = [];
  for (let at = 0; keys.length < count; at++) {
    if (portOf(`moved:${at}`) === port) keys.push(`moved:${at}`);
  }
  return keys;
}

async function fill(link: PipelinedRespClient, keys: readonly string[]): Promise<void> {
  for (let at = 0; at < keys.length; at += FILL_BATCH_SIZE) {
    const some = keys.slice(at, at + FILL_BATCH_SIZE);
    // The values are random so that the file system cannot compress them.
    await link.request(["MSET", ...some.flatMap((key) => [key, randomBytes(VALUE_BYTES)])]);
  }
}

/**
 * Runs one client that alternates reads and writes. Both replies show whether the value is intact.
 */
export async function runReadWriteLoad(use: ReadWriteLoadState): Promise<void> {
  let link: PipelinedRespClient | undefined;
  for (let isWrite = false; !use.isOver; isWrite = !isWrite) {
    link ??= await PipelinedRespClient.open(use.place);
    const key = must(use.keys[Math.floor(Math.random() * use.keys.length)]);
    const began = performance.now();
    const command = isWrite ? ["SETRANGE", key, 0, "y"] : ["STRLEN", key];
    const replies = await link.run([command]).catch(() => undefined);
    use.times.record(performance.now() - began);
    if (replies?.[0] !== VALUE_BYTES) use.failed++;
    if (replies === undefined) link = undefined;
  }
  link?.close();
}

/** Formats the result as table rows of a label and a value. */
export function formatMoveStatistics(move: ShardMoveStatistics): [string, string][] {
  const [p50, p99, max] = [move.p50Ms, move.p99Ms, move.maxMs].map((ms) => `${ms.toFixed(1)} ms`);
  const megabytes = Number((move.bytes / 2 ** 20).toFixed(1));
  return [
    [`moving a shard of ${megabytes} MB`, `${move.seconds.toFixed(1)} s`],
    ["requests meanwhile", `${move.failed} of ${move.requests.toLocaleString("en-US")} failed`],
    ["their latency", `p50 ${p50}, p99 ${p99}, longest ${max}`],
  ];
}
