import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { KeyLockTable } from "../locks/key-locks.ts";
import { executeWithoutQuotas } from "./local-shard.ts";

test("executeWithoutQuotas() still bypasses quotas after it has waited for a lock", async (t) => {
  const clock = new SimulatedClock();
  const { engine } = await memoryEngine(clock);
  t.after(() => engine.close());
  const { shard } = engine.shardParts;
  const locks = new KeyLockTable();
  const row = "Z\0\0\0\0k";
  shard.crossShard = { check: (each) => locks.check(each), copying: () => undefined };
  shard.guard = () => assert.fail("Full");
  const lock = locks.take({ names: undefined, isWrite: false });
  const done = executeWithoutQuotas(shard, (tx) => tx.put(row, Buffer.from("v")));
  await clock.advance(10);
  assert.equal(shard.tip.get(row), undefined);
  lock.release();
  await done;
  assert.equal(String(shard.durable.get(row)), "v");
  await assert.rejects(engine.zmap().set("k", "w"), /Full/);
});
