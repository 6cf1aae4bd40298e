import assert from "node:assert/strict";
import { test } from "node:test";
import type { Redis } from "ioredis";
import { must } from "../../src/base/assert.ts";
import { testSeed as seed } from "../support/torture.ts";
import { connectToCronosAndRedis } from "./both-servers.ts";
import { expectSameReplies } from "./same-replies.ts";

test("replies to HyperLogLog commands match redis-server", (t) => {
  const words = { key: "a|a|b|b|c|text|list", value: "x|y|\xff|12345678|a-longer-element-of-25-b" };
  const commands = ["PFADD key [value] [value]", "PFCOUNT|PFMERGE key [key] [key]", "STRLEN key"];
  return expectSameReplies(t, { seed, setup: ["SET text 1", "LPUSH list 1"], words, commands });
});

test("HyperLogLog counts match redis-server, and each server can add to the other's values", async (t) => {
  const servers = await connectToCronosAndRedis(t);
  if (servers === undefined) return;
  const { ours, theirs } = servers;
  for (let size = 1; size < 60_000; size *= 3) {
    const elements = Array.from({ length: size }, (_, n) => `${seed} ${size} ${n}`.repeat(n % 4));
    const add = async (client: Redis) => {
      await client.pfadd("h", ...elements);
      await client.pfmerge("all", "h");
      const value = must(await client.getBuffer("h"));
      return { value, facts: [value[4], await client.pfcount("h"), await client.pfcount("all")] };
    };
    const got = await add(ours);
    const want = await add(theirs);
    assert.deepEqual(got.facts, want.facts);
    await Promise.all([ours.set("h", want.value), theirs.set("h", got.value)]);
  }
});
