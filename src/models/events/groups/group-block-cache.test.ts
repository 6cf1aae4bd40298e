import assert from "node:assert/strict";
import { test } from "node:test";
import type { CachedBlockOwner } from "./group-block-cache.ts";
import { GroupBlockCache } from "./group-block-cache.ts";

test("GroupBlockCache evicts the oldest blocks when the total size exceeds the limit", () => {
  const blocks = new GroupBlockCache(100);
  const held = new Set<string>();
  const holder = (name: string): CachedBlockOwner => ({ forgetBlock: () => held.delete(name) });
  const holders = new Map(["a", "b", "c"].map((name) => [name, holder(name)]));
  const hold = (name: string, bytes: number): string => {
    held.add(name);
    blocks.hold(holders.get(name) as CachedBlockOwner, bytes);
    return [...held].join("");
  };
  assert.equal(hold("a", 40), "a");
  assert.equal(hold("b", 40), "ab");
  assert.equal(hold("a", 50), "ab", "It has one block, not two");
  assert.equal(hold("c", 40), "ac", "The oldest is that of b");
  assert.equal(blocks.bytes, 90);
  assert.equal(hold("b", 1000), "b", "One may be larger than all may be");
  blocks.release(holders.get("b") as CachedBlockOwner);
  blocks.release(holders.get("a") as CachedBlockOwner);
  assert.equal(blocks.bytes, 0);
});
