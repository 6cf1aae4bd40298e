import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { finishSteps } from "../../base/steps.ts";
import { countAllKeys } from "../../models/keys/keys.ts";
import { setString } from "../../models/keys/strings.ts";
import {
  applyPreparedWrites,
  encodeLockNames,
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
  const row = Buffer.concat(encodePreparedWrites({ decider: 3, lock }, trial, shard.tip).parts);
  assert.deepEqual(readPreparedTransactionHeader(row), { decider: 3, lock, counts: [[0, 1, 0]] });
  await engine.keys.set("early", "1");
  assert.equal(await engine.keys.exists("late"), 0);
  await shard.execute((tx) => applyPreparedWrites(tx, { row }, watcher));
  assert.deepEqual([String(await engine.keys.get("late")), countAllKeys(shard.tip)], ["1", 2]);
});

test("encodePreparedWrites() uses names that were encoded in advance, unless they are outdated", async (t) => {
  const { engine } = await memoryEngine();
  t.after(() => engine.close());
  const { now, tip } = engine.shardParts.shard;
  const trial = new DryRunExecutor().run(now, tip, () => {});
  const nameSet = new Set(Array.from({ length: 2_500 }, (_, n) => `\0"\xff]}}${n}`));
  const encodedNames = finishSteps(encodeLockNames(nameSet));
  for (const isCurrent of [true, false]) {
    if (!isCurrent) nameSet.add("later");
    const lock = { names: [...nameSet], isWrite: true };
    const about = { decider: 0, lock: { ...lock, nameSet }, encodedNames };
    const { parts } = encodePreparedWrites(about, trial, tip);
    assert.deepEqual(readPreparedTransactionHeader(Buffer.concat(parts)).lock, lock);
    assert.equal(
      encodedNames.parts.every((part) => parts.includes(part)),
      isCurrent,
    );
  }
});
