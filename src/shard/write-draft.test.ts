import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { openLimitsTestEngine } from "../../test/support/limited-engine.ts";
import { must } from "../base/assert.ts";
import { CronosError } from "../base/errors.ts";
import { MemoryLog } from "../log/memory/memory-log.ts";
import type { Shard } from "./shard.ts";
import { STAGED_WRITES_MIN } from "./staged-commits.ts";
import type { Transaction } from "./transaction.ts";

const value = Buffer.from("v");
const row = (name: string | number): string => `\xf0draft ${name}`;

async function openShard(t: TestContext, log = new MemoryLog()): Promise<Shard> {
  const { engine } = await openLimitsTestEngine({ log });
  t.after(() => engine.close({ timeoutMs: 0 }));
  return engine.shardParts.shard as Shard;
}

async function draftOf(shard: Shard, count: number) {
  const drafted = await shard.drafts.build(function* (draft) {
    draft.getChecked(row("read"));
    draft.delete(row("deleted"));
    for (let n = 0; n < count; n++) draft.put(row(n), value);
    yield;
    return true;
  });
  return must(drafted).draft;
}

const writes: Record<string, [isValid: boolean, write: (tx: Transaction) => void]> = {
  "another row": [true, (tx) => tx.put(row("other"), value)],
  "another range": [true, (tx) => tx.deleteRange(row("x"), row("y"))],
  "a row that it writes": [false, (tx) => tx.put(row(1), value)],
  "a row that it depends on": [false, (tx) => tx.delete(row("read"))],
  "a range with a row that it deletes": [false, (tx) => tx.deleteRange(row("d"), row("e"))],
  "a range with a row that it depends on": [false, (tx) => tx.deleteRange(row("r"), row("s"))],
};
for (const [name, [isValid, write]] of Object.entries(writes)) {
  test(`a draft is ${isValid ? "applied" : "not applied"} after a write of ${name}`, async (t) => {
    const shard = await openShard(t);
    for (const isSameOperation of [false, true]) {
      await shard.execute((tx) => tx.delete(row(0)));
      const draft = await draftOf(shard, 2);
      if (!isSameOperation) await shard.execute(write);
      const isApplied = await shard.execute((tx) => {
        if (isSameOperation) write(tx);
        return draft.applyTo(tx);
      });
      assert.deepEqual([isApplied, shard.tip.get(row(0)) !== undefined], [isValid, isValid]);
    }
  });

  test(`many drafts share one pass over a write of ${name}`, async (t) => {
    const shard = await openShard(t);
    for (const others of [0, 100]) {
      const drafts = await Promise.all(Array.from({ length: 10 }, () => draftOf(shard, 2)));
      const puts = drafts.map(({ observer }) => t.mock.method(observer, "put").mock);
      await shard.execute((tx) => {
        for (let n = 0; n < others; n++) tx.put(row(`other ${n}`), value);
        write(tx);
      });
      assert.ok(drafts.every((draft) => draft.isValid === isValid));
      assert.ok(puts.every((put) => put.callCount() === 0));
      for (const draft of drafts) draft.release();
    }
  });
}

test("a staged draft can be applied after an operation with it was undone", async (t) => {
  const shard = await openShard(t);
  const draft = await draftOf(shard, STAGED_WRITES_MIN);
  assert.throws(() => shard.run((tx) => draft.applyTo(tx) && assert.fail("refused")), /refused/);
  assert.equal(shard.tip.get(row(0)), undefined);
  shard.run((tx) => tx.put(row("other"), value));
  assert.equal(await shard.execute((tx) => draft.applyTo(tx)), true);
  assert.deepEqual(shard.durable.get(row(0)), value);
});

test("build() gives up after three invalid drafts", async (t) => {
  const shard = await openShard(t);
  let attempts = 0;
  const drafted = await shard.drafts.build(function* (draft) {
    attempts++;
    draft.put(row(0), value);
    shard.run((tx) => tx.put(row(0), value));
    yield;
    return true;
  });
  assert.deepEqual([drafted, attempts], [undefined, 3]);
});

test("a draft is invalid after a failed append, which may undo what it has read", async (t) => {
  const log = new MemoryLog();
  const shard = await openShard(t, log);
  const draft = await draftOf(shard, 2);
  t.mock.method(log, "append", () =>
    Promise.reject(new CronosError("READ_ONLY", "The disk has failed")),
  );
  await assert.rejects(shard.execute((tx) => tx.put(row("other"), value)));
  assert.equal(draft.isValid, false);
});

for (const count of [2, STAGED_WRITES_MIN]) {
  test(`a range deletion in a draft of ${count} rows drops only the parts in it`, async (t) => {
    const shard = await openShard(t);
    const drafted = await shard.drafts.build(function* (draft) {
      draft.beginPart();
      for (const name of ["x1", "z"]) draft.put(row(name), value);
      draft.beginPart();
      for (let n = 0; n < count; n++) draft.put(row(n), value);
      yield;
      return true;
    });
    await shard.execute((tx) => tx.deleteRange(row("x"), row("y")));
    assert.ok(await shard.execute((tx) => must(drafted).draft.applyTo(tx)));
    const stored = ["x1", "z", 1].map((name) => shard.tip.get(row(name)));
    assert.deepEqual(stored, [undefined, undefined, value]);
  });

  test(`a write to a part of a draft of ${count} rows drops only that part`, async (t) => {
    const shard = await openShard(t);
    const [earlier, other] = [Buffer.from("earlier"), Buffer.from("other")];
    const drafted = await shard.drafts.build(function* (draft) {
      draft.put(row("shared"), earlier);
      draft.beginPart();
      for (const name of ["shared", "new", "written"]) draft.put(row(name), value);
      draft.beginPart();
      for (let n = 0; n < count; n++) draft.put(row(n), value);
      yield;
      return true;
    });
    await shard.execute((tx) => tx.put(row("written"), other));
    assert.ok(await shard.execute((tx) => must(drafted).draft.applyTo(tx)));
    const stored = ["shared", "new", "written", 1].map((name) => shard.tip.get(row(name)));
    assert.deepEqual(stored, [earlier, undefined, other, value]);
  });
}

test("a draft that loses too many parts stops observing, and is not built again", async (t) => {
  const shard = await openShard(t);
  const rows = [0, 1, 2, 3, 4].map(row);
  const dropped: number[] = [];
  const drafted = await shard.drafts.build(function* (draft) {
    draft.droppedPartsMax = 2;
    for (const key of rows) {
      draft.beginPart();
      draft.put(key, value);
    }
    shard.run((tx) => rows.forEach((key) => tx.delete(key)));
    dropped.push(draft.droppedParts);
    yield;
    return true;
  });
  assert.deepEqual([drafted, dropped], [undefined, [3]]);
});
