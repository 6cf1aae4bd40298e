/** Simulated shards and inputs for the tests of commands that run in several time slices. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { findKeyIntegrityFaults } from "../../src/models/keys/check-keys.ts";
import { hiddenCollectionPrefixes } from "../../src/models/keys/hidden-collections.ts";
import { SimulatedShards } from "./simulated-shards.ts";

/** More than one slice handles. */
export const SIZE = 10_000;
export const numbers = Array.from({ length: SIZE }, (_, at) => String(at));
export const pairs = numbers.flatMap((number) => [number, `m${number}`]);

export async function startLargeKeyWorld(t: TestContext, count = 1) {
  const all = await SimulatedShards.start(t, { count, spread: 1 });
  const tip = () => all.engine(0).shardParts.shard.tip;
  const client = all.connect(0);
  return {
    all,
    client,
    other: all.connect(0),
    call: (command: string | string[]) => all.until(all.connect(0).call(command)),
    /** Resolves between two slices of a write that has stored a part of its result. */
    untilHidden: async () => {
      const { clock } = all.engine(0).shardParts;
      while (hiddenCollectionPrefixes(tip()).length === 0)
        await new Promise<void>((resolve) => clock.soon(resolve));
    },
    assertClean: () => {
      assert.deepEqual(hiddenCollectionPrefixes(tip()), []);
      assert.deepEqual([...findKeyIntegrityFaults(tip())], []);
    },
  };
}

type World = Awaited<ReturnType<typeof startLargeKeyWorld>>;

export const interruptions: Record<string, (world: World) => unknown> = {
  "a disconnect": ({ client }) => client.close(),
  "a failed write to the log": ({ all }) => all.storages[0]?.disk.failNext("write", "EIO"),
  "a full disk": ({ all }) => all.storages[0]?.disk.setCapacity(0),
  "a quota": ({ all }) =>
    all.engine(0).limits.set({ kind: "namespaces", name: "global" }, { storageBytes: 1 }),
  "a move of its slots": ({ all }) => all.shards(0).spreadOver(2),
};
