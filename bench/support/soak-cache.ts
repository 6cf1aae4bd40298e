/**
 * Compares the hit rate of a cache with that of redis-server. Both serve the same reads, whose keys
 * follow Zipf's law, and a miss stores the value. Redis gets the memory for as many keys.
 */
import { must } from "../../src/base/assert.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { withServer } from "./cronosdb.ts";
import type { Measurements } from "./figures.ts";
import { cpuMs } from "./process-usage.ts";
import { withRedis } from "./redis.ts";
import { encodeRespCommand, RespClient } from "./resp-load.ts";

const CACHE_BYTES = 100_000_000;
const KEYS = 1_000_000;
const value = "x".repeat(1_000);
/** The first half of the reads fills the cache, and the second half is measured. */
const READS_PER_KEY = 2;
const PIPELINE = 200;

export async function soakCache({ scale }: { scale: number }): Promise<Measurements> {
  const reads = zipfReads(Math.ceil(KEYS * scale));
  const maxBytes = Math.ceil(CACHE_BYTES * scale);
  const own = await withServer(({ ready, pid }) => {
    return withClient(Number(must(ready.resp).split(":").at(-1)), async (client) => {
      await configure(client, maxBytes);
      const before = cpuMs(pid);
      const figures = await read(client, reads);
      const readsPerCpuSecond = (reads.length * 1_000) / Math.max(1, cpuMs(pid) - before);
      const usedRatio = (await infoField(client, "used_memory_dataset")) / maxBytes;
      return { ...figures, readsPerCpuSecond, usedRatio };
    });
  });
  const redis = await withRedis("snapshots", (port) => {
    return withClient(port, async (client) => {
      await client.call(encodeRespCommand("CONFIG", "SET", "save", ""));
      for (let done = 0; done < own.keys; done += PIPELINE) {
        const count = Math.min(PIPELINE, own.keys - done);
        await client.pipeline(Array.from({ length: count }, (_, n) => set(done + n)));
      }
      await configure(client, await infoField(client, "used_memory"));
      await client.call(encodeRespCommand("FLUSHALL"));
      return read(client, reads);
    });
  });
  return {
    ...own,
    redisKeys: redis.keys,
    redisHitPercent: redis.hitPercent,
    pointsBelowRedis: redis.hitPercent - own.hitPercent,
  };
}

/** With an exponent of 1, the logarithm of a key's rank is uniform. */
function zipfReads(keys: number): Uint32Array {
  const random = new SeededRandom(1);
  const rank = (): number => Math.floor((keys + 1) ** (random.below(2 ** 30) / 2 ** 30));
  return Uint32Array.from({ length: keys * READS_PER_KEY }, rank);
}

async function read(client: RespClient, reads: Uint32Array) {
  let hits = 0;
  let measured = 0;
  for (let at = 0; at < reads.length; at += PIPELINE) {
    const keys = Array.from(reads.subarray(at, at + PIPELINE));
    const replies = await client.pipeline(keys.map((n) => encodeRespCommand("GET", `key:${n}`)));
    const missed = keys.filter((_, n) => replies[n] === "$-1\r\n");
    const error = (await client.pipeline(missed.map(set))).find((it) => it.startsWith("-"));
    if (error !== undefined) throw new Error(error);
    if (at < reads.length / 2) continue;
    measured += keys.length;
    hits += keys.length - missed.length;
  }
  const keys = Number((await client.call(encodeRespCommand("DBSIZE"))).slice(1));
  return { hitPercent: (100 * hits) / Math.max(1, measured), keys };
}

function set(n: number): string {
  return encodeRespCommand("SET", `key:${n}`, value);
}

async function configure(client: RespClient, bytes: number): Promise<void> {
  const settings = ["maxmemory", String(bytes), "maxmemory-policy", "allkeys-lru"];
  const reply = await client.call(encodeRespCommand("CONFIG", "SET", ...settings));
  if (reply.startsWith("-")) throw new Error(reply);
}

async function infoField(client: RespClient, name: string): Promise<number> {
  const text = await client.call(encodeRespCommand("INFO", "memory"));
  return Number(new RegExp(`^${name}:(\\d+)`, "m").exec(text)?.[1]);
}

async function withClient<T>(port: number, run: (client: RespClient) => Promise<T>): Promise<T> {
  const client = await RespClient.connect(port);
  return run(client).finally(() => client.close());
}
