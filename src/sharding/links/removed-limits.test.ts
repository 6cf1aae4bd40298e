/** Tests that the processes forget each other's usage of limits whose removal was not sent singly. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import type { LimitSubjectName } from "../../engine/limits/limit-names.ts";
import { limitsPrefix } from "../../engine/limits/limit-subject-store.ts";

const removals = {
  "while a shard is down": async (all: SimulatedShards, names: readonly LimitSubjectName[]) => {
    all.kill(1);
    await all.until(Promise.all(names.map((name) => all.engine(0).limits.remove(name))));
    await all.restart(1);
  },
  // A shard gets such a message when only its link to the meta shard was down.
  "in one message": async (all: SimulatedShards) => {
    const { shardParts, limits } = all.engine(0);
    await shardParts.shard.execute((tx) =>
      tx.deleteRange(limitsPrefix, keyAfterPrefix(limitsPrefix)),
    );
    limits.reload();
  },
};

for (const [how, remove] of Object.entries(removals)) {
  for (const count of [1, 20]) {
    test(`${count} limits that are removed ${how} lose their old usage`, async (t) => {
      const all = await SimulatedShards.start(t, { count: 3 });
      const { limits, namespaces } = all.engine(0);
      const [first, there, last] = all.keys();
      const tenants = Array.from({ length: count - 1 }, (_, n) => `t${n}`);
      for (const tenant of tenants) await namespaces.create(tenant);
      const names = [...tenants, "global"].map((name) => ({ kind: "namespaces", name }) as const);
      const value = "x".repeat(6_000);
      const client = all.connect(0);
      for (const name of names) await limits.set(name, { storageBytes: 10_000 });
      await client.call(["SET", there, value]);
      await all.time.advance(300);
      await remove(all, names);
      await all.until(client.call(["DEL", there]));
      await all.time.advance(300);
      await limits.set({ kind: "namespaces", name: "global" }, { storageBytes: 10_000 });
      for (const key of [first, last])
        assert.equal(await client.call(["SET", key, "x".repeat(4_500)]), "OK");
    });
  }
}
