import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { countAllKeys } from "../../models/keys/keys.ts";
import { setString } from "../../models/keys/strings.ts";
import {
  applyPreparedWrites,
  encodePreparedWrites,
  readPreparedTransactionHeader,
  DryRunExecutor,
} from "./prepared-writes.ts";

test("applyPreparedWrites() adds its differences to the current counts", async (t) => {
  const { engine } = await memoryEngine();
  t.after(() => engine.close());
  const { shard, keys: watcher } = engine.shardParts;
  const keys = engine.openSession().keys();
  const trial = new DryRunExecutor().run(shard.now, shard.tip, (tx) => {
    setString(tx, keys, { key: "late", value: Buffer.from("1") });
  });
  const lock = { names: [keys.space.header("late\xff")], isWrite: true };
  const row = encodePreparedWrites({ decider: 3, lock }, trial, shard.tip);
  assert.deepEqual(readPreparedTransactionHeader(row), { decider: 3, lock, counts: [[0, 1, 0]] });
  await engine.keys.set("early", "1");
  assert.equal(await engine.keys.exists("late"), 0);
  await shard.execute((tx) => applyPreparedWrites(tx, { row }, watcher));
  assert.deepEqual([String(await engine.keys.get("late")), countAllKeys(shard.tip)], ["1", 2]);
});
