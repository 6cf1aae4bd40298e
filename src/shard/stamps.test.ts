import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryEngine } from "../../test/support/memory-engine.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { versionOfCommitStamp } from "./stamps.ts";

test("CommitStampGenerator advance past a stamp of another shard, unless that operation is undone", async (t) => {
  const { engine } = await memoryEngine(new SimulatedClock());
  t.after(() => engine.close());
  const { shard } = engine.shardParts;
  const { stamps } = shard;
  const far = Buffer.from("000000010000ffffffff", "hex");
  const undone = shard.execute((tx) => {
    stamps.advancePast(tx, far);
    throw new Error("Undone");
  });
  await assert.rejects(undone, /Undone/);
  assert.equal(versionOfCommitStamp(stamps.next()), shard.nextIndex);
  shard.run((tx) => stamps.advancePast(tx, far));
  assert.equal(versionOfCommitStamp(stamps.next()), 0x10001);
  shard.run((tx) => stamps.advancePast(tx, Buffer.alloc(10)));
  assert.equal(versionOfCommitStamp(stamps.next()), 0x10001);
});
