import assert from "node:assert/strict";
import { test } from "node:test";
import { LocalRespClient } from "../../../../test/support/local-resp-client.ts";
import { memoryEngine } from "../../../../test/support/memory-engine.ts";
import { RealClock } from "../../../ports/real-clock.ts";

const types = [
  ["HSCAN", "HSET k NAME 1"],
  ["SSCAN", "SADD k NAME"],
  ["ZSCAN", "ZADD k 1 NAME"],
] as const;

for (const [scan, add] of types) {
  test(`${scan} ignores COUNT for a small key only if all elements are short`, async (t) => {
    const { engine } = await memoryEngine();
    t.after(() => engine.close());
    const client = new LocalRespClient(engine, new RealClock());
    const ask = async (line: string) => String(await client.call(...line.split(" ")));
    const pageSizes = async (cursor = "0"): Promise<number[]> => {
      const [next, ...items] = (await ask(`${scan} k ${cursor} COUNT 2`)).split(",");
      const size = items.filter((item) => item !== "1").length;
      return [size, ...(next === "0" ? [] : await pageSizes(next))];
    };
    for (const name of ["a", "b", "c", "d".repeat(64)]) await ask(add.replace("NAME", name));
    assert.deepEqual(await pageSizes(), [4]);
    await ask(add.replace("NAME", "e".repeat(65)));
    assert.deepEqual(await pageSizes(), [2, 2, 1]);
  });
}
