import assert from "node:assert/strict";
import { test } from "node:test";
import { keysFixture } from "../../../test/support/keys-fixture.ts";
import { keyToBytes } from "../../base/key.ts";
import { partlyMigratedKeyPrefix } from "../../engine/layout/rows.ts";
import { findKeyIntegrityFaults } from "../../models/keys/check-keys.ts";
import { stagedElementPrefixes } from "./incoming-elements.ts";

test("stagedElementPrefixes() keeps a repair from removing the rows of a key that moves", async () => {
  const { run, shard } = await keysFixture();
  run((tx, { space, watcher }) => {
    const prefix = space.elements + watcher.newId();
    tx.put(partlyMigratedKeyPrefix + space.header("set"), keyToBytes(prefix));
    // Earlier releases wrote an empty marker row.
    tx.put(partlyMigratedKeyPrefix + space.header("hash"), Buffer.alloc(0));
    for (const each of [prefix, space.hashFields("hash")]) tx.put(`${each}row`, Buffer.alloc(1));
  });
  assert.equal([...findKeyIntegrityFaults(shard.tip)].length, 2);
  assert.deepEqual([...findKeyIntegrityFaults(shard.tip, stagedElementPrefixes(shard.tip))], []);
});
