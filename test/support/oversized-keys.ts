/** Simulated shards on which an operation writes at most 1 MiB, and keys that exceed this limit. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { partlyMigratedKeyPrefix, rowsWithPrefix } from "../../src/engine/layout/rows.ts";
import { findKeyIntegrityFaults } from "../../src/models/keys/check-keys.ts";
import { hiddenCollectionPrefixes } from "../../src/models/keys/hidden-collections.ts";
import { startFillableShards } from "./fillable-shards.ts";
import { limitOperations } from "./test-shard.ts";

const OPERATION_BYTES_MAX = 1024 * 1024;
export const REMOVED = 32_000;
/** With fewer members, SREM and ZREM would copy the others in any case. */
export const SIZE = 2 * REMOVED + 2_000;
export const BATCH = 2_000;

export const numbers = (count: number, from = 0) =>
  Array.from({ length: count }, (_, at) => from + at);
export const nameOf = (number: number) => `member-${number}-of-very-many`;

export async function startWithSmallOperations(t: TestContext, count = 1) {
  limitOperations(t, OPERATION_BYTES_MAX);
  const { all, fill } = await startFillableShards(t, count);
  const shardOf = (shard: number) => all.engine(shard).shardParts.shard;
  const call = (...command: string[]) => all.until(all.connect(0).call(command));
  return {
    all,
    fill,
    call,
    shardOf,
    /** Runs the command once for each batch of items. */
    add: async (command: string[], item: (number: number) => string[]) => {
      for (let from = 0; from < SIZE; from += BATCH)
        await call(...command, ...numbers(BATCH, from).flatMap(item));
    },
    /** Resolves between two slices. */
    when: async (isReached: () => boolean) => {
      const { clock } = all.engine(0).shardParts;
      while (!isReached()) await new Promise<void>((resolve) => clock.soon(resolve));
    },
    assertClean: () => {
      for (const { tip } of numbers(count).map(shardOf)) {
        assert.deepEqual(hiddenCollectionPrefixes(tip), []);
        assert.deepEqual(rowsWithPrefix(tip, partlyMigratedKeyPrefix), []);
        assert.deepEqual([...findKeyIntegrityFaults(tip)], []);
      }
    },
  };
}

export type World = Awaited<ReturnType<typeof startWithSmallOperations>>;

export const fillSet = ({ add }: World, key = "k") => add(["SADD", key], (n) => [nameOf(n)]);
export const fillHash = ({ add }: World, key = "k") => add(["HSET", key], (n) => [nameOf(n), "v"]);
export const fillSorted = ({ add }: World, key = "k") =>
  add(["ZADD", key], (n) => [`${n}`, nameOf(n)]);
