import assert from "node:assert/strict";
import { test } from "node:test";
import { LocalRespClient } from "../../../../test/support/local-resp-client.ts";
import { memoryEngine } from "../../../../test/support/memory-engine.ts";
import { RealClock } from "../../../ports/real-clock.ts";

const types = [
  ["HSCAN", "HSET k NAME 1", "d".repeat(64), "e".repeat(65)],
  ["SSCAN", "SADD k NAME", "-5", "e"],
  ["ZSCAN", "ZADD k 1 NAME", "d".repeat(64), "e".repeat(65)],
] as const;

for (const [scan, add, packed, unpacked] of types) {
  test(`${scan} ignores COUNT only for a key that Redis 7.0 would pack`, async (t) => {
    const { engine } = await memoryEngine();
    t.after(() => engine.close());
    const client = new LocalRespClient(engine, new RealClock());
    const ask = async (line: string) => String(await client.call(...line.split(" ")));
    const pageSizes = async (cursor = "0"): Promise<number[]> => {
      const [next, ...items] = (await ask(`${scan} k ${cursor} COUNT 2`)).split(",");
      const size = items.filter((item) => item !== "1").length;
      return [size, ...(next === "0" ? [] : await pageSizes(next))];
    };
    for (const name of ["2", "3", "4", packed]) await ask(add.replace("NAME", name));
    assert.deepEqual(await pageSizes(), [4]);
    await ask(add.replace("NAME", unpacked));
    assert.deepEqual(await pageSizes(), [2, 2, 1]);
  });
}
