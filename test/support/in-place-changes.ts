/** The commands that change many elements in place, and the test that each of them must pass. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { startLargeKeyWorld } from "./large-keys.ts";
import { testSeed } from "./torture.ts";

/** More than a single operation handles. */
export const SIZE = 17_000;
export const numbers = Array.from({ length: SIZE }, (_, at) => String(at));
export const ids = numbers.map((number) => `1-${number}`);
const pairs = numbers.flatMap((number) => [number, number]);
const more = numbers.map((number) => `-${number}1`);
const morePairs = more.flatMap((number) => [number, number]);
export const fillStream = `for n = 0, ${SIZE - 1} do redis.call('XADD', KEYS[1], '1-' .. n, 'f', 'v') end`;
/** This tag belongs to the second of two shards. */
export const key = "{a}";
const stream = [["EVAL", fillStream, "1", key], `XGROUP CREATE ${key} g 0`];
export const readGroup = `XREADGROUP GROUP g c STREAMS ${key} >`;
const delivered = [...stream, readGroup];

type Command = string | string[];

export async function startInPlaceWorld(t: TestContext, count = 1) {
  const world = await startLargeKeyWorld(t, count);
  const { shard, clock } = world.all.engine(0).shardParts;
  /** Resolves between two slices of a write in a transaction of its own. */
  const untilPaused = async (): Promise<void> => {
    while (shard.stats.transactions === 0) await new Promise<void>((done) => clock.soon(done));
  };
  return { ...world, untilPaused };
}

export const summary = `XPENDING ${key} g`;
const members = ["SADD", key, "x", ...numbers, ...more];
const scored = ["ZADD", key, "1", "x", ...pairs, ...morePairs];
const ranks = `ZRANGE ${key} 16990 17010`;
/** Each case has the commands that prepare the key, the change, and a command that shows it. */
const changes: Record<string, readonly [readonly Command[], Command, Command]> = {
  SADD: [[["SADD", key, "x", "y", "1", ...more]], ["SADD", key, ...numbers], `SCARD ${key}`],
  SREM: [[members], ["SREM", key, ...numbers], `SCARD ${key}`],
  ZADD: [[["ZADD", key, "5", "1", ...morePairs]], ["ZADD", key, "CH", ...pairs], ranks],
  ZREM: [[scored], ["ZREM", key, ...more], ranks],
  HSET: [[`HSET ${key} 1 old`], ["HSET", key, ...pairs, "2", "again"], `HMGET ${key} 1 2`],
  HDEL: [[["HSET", key, ...pairs]], ["HDEL", key, ...numbers, "1"], `EXISTS ${key}`],
  LPUSH: [[`RPUSH ${key} a b`], ["LPUSH", key, ...numbers], `LRANGE ${key} 0 -1`],
  LTRIM: [
    [["RPUSH", key, ...numbers.flatMap((it) => [it, "x"])], "MULTI", `LREM ${key} 0 x`, "EXEC"],
    `LTRIM ${key} 9000 9002`,
    `LRANGE ${key} 0 3`,
  ],
  XREADGROUP: [stream, readGroup, summary],
  XAUTOCLAIM: [delivered, `XAUTOCLAIM ${key} g d 0 0 COUNT 16000`, summary],
  XCLAIM: [delivered, ["XCLAIM", key, "g", "d", "0", ...ids.slice(5), "JUSTID"], summary],
  XACK: [delivered, ["XACK", key, "g", ...ids.slice(5)], summary],
  XDEL: [stream, ["XDEL", key, ...ids.slice(150).toReversed(), "1-0"], `XINFO STREAM ${key}`],
  // The entries are deleted singly only if other consumers have as many. A range needs no pause.
  "XGROUP DELCONSUMER": [
    [
      ...delivered,
      ["EVAL", fillStream.replace("'1-'", "'2-'"), "1", key],
      `XREADGROUP GROUP g d STREAMS ${key} >`,
    ],
    `XGROUP DELCONSUMER ${key} g c`,
    summary,
  ],
};

/** Defines the tests of every `stride`th command. The seed chooses the first. */
export function testInPlaceChanges(stride: number): void {
  const chosen = Object.entries(changes).filter((_, at) => at % stride === testSeed % stride);
  for (const [name, [prepare, change, read]] of chosen) {
    test(`a large ${name} pauses, appears at once, and has the same result as in EXEC`, async (t) => {
      const { all, client, other, call, untilPaused, assertClean } = await startInPlaceWorld(t);
      await all.until(client.pipeline(...prepare, `COPY ${key} ${key} DB 1`));
      const before = await call(read);
      const pending = client.call(change);
      assert.deepEqual(await all.until(untilPaused().then(() => other.call(read))), before);
      const sliced = [await all.until(pending), await call(read)];
      const whole = await all.until(other.pipeline("SELECT 1", "MULTI", change, read, "EXEC"));
      assert.deepEqual(sliced, whole.at(-1));
      assert.notDeepEqual(sliced[1], before);
      assertClean();
    });
  }
}
