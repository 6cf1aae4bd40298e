import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, hasCode, nextTick, openTestShard, text } from "../../test/support/test-shard.ts";
import type { InteractiveTransaction } from "./interactive.ts";
import type { Shard } from "./shard.ts";

const keys = Array.from({ length: 20_000 }, (_, at) => `k${String(at).padStart(5, "0")}`);

function beginLarge(shard: Shard): InteractiveTransaction {
  const tx = shard.begin();
  for (const key of keys) tx.put(key, bytes("large"));
  return tx;
}

test("other operations run while a large commit is prepared, and see none of it", async () => {
  const { shard } = await openTestShard();
  const committed = beginLarge(shard).commit();
  await nextTick();
  assert.equal(await shard.execute((tx) => text(tx.get("k00000"))), "none");
  await committed;
  assert.equal([...shard.durable.range("k", "l")].length, keys.length);
});

test("a write during the preparation is a conflict if the transaction has read its row", async () => {
  for (const [written, isConflict] of [
    ["r0500+", true],
    ["s", false],
  ] as const) {
    const { shard } = await openTestShard();
    const tx = beginLarge(shard);
    for (let at = 0; at < 1_000; at++) {
      const start = `r${String(at).padStart(4, "0")}`;
      assert.deepEqual([...tx.range(start, `${start}~`)], []);
    }
    const committed = tx.commit();
    shard.run((other) => other.put(written, bytes("1")));
    if (isConflict) await assert.rejects(committed, hasCode("CONFLICT"));
    else await committed;
    assert.equal(text(shard.tip.get("k00000")), isConflict ? "none" : "large");
  }
});

test("among many conditions, those on rows that were written are checked and corrected", async () => {
  const { shard } = await openTestShard();
  const tx = beginLarge(shard);
  for (const key of keys.slice(0, 1_000)) {
    const row = `c${key}`;
    tx.get(row);
    tx.assume(row, {
      holds: () => true,
      correct: (commit, now) => void (now !== undefined && commit.put(`fixed ${row}`, now)),
    });
  }
  const committed = tx.commit();
  shard.run((other) => other.put("ck00007", bytes("7")));
  await committed;
  assert.deepEqual(
    [...shard.tip.range("f", "g")].map(([key]) => key),
    ["fixed ck00007"],
  );
});

test("closing the shard waits for a commit that is being prepared", async () => {
  const parts = await openTestShard();
  const committed = beginLarge(parts.shard).commit();
  await parts.shard.finishWrites();
  await Promise.all([committed, parts.shard.close()]);
  assert.equal(text((await openTestShard({}, parts)).shard.tip.get("k19999")), "large");
});

test("a commit that is undone and runs again still sees the writes in between", async () => {
  const { shard } = await openTestShard();
  const tx = shard.begin();
  tx.get("read");
  tx.put("written", bytes("1"));
  const committed = tx.commit(async (operation) => {
    assert.throws(() => shard.run((own) => (operation(own), assert.fail("undone"))));
    shard.run((other) => other.put("read", bytes("1")));
    return shard.run(operation);
  });
  await assert.rejects(committed, hasCode("CONFLICT"));
});
