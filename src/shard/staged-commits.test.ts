import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, hasCode, nextTick, openTestShard, text } from "../../test/support/test-shard.ts";
import { chunksByteLength, encodeRecordHeader } from "../log/record.ts";
import { OrderedTree } from "../store/ordered-tree.ts";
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

/** The names of many rows, in an order in which neighbors are far apart. */
const scattered = keys.map((_, at) => `r${String((at * 7_919) % keys.length).padStart(5, "0")}`);

function readScattered(tx: InteractiveTransaction): void {
  for (const name of scattered) {
    tx.get(`${name}a`);
    assert.deepEqual([...tx.range(`${name}c`, `${name}e`)], []);
  }
}

test("a large commit does not look up each of its scattered reads in the history", async (t) => {
  const { shard } = await openTestShard();
  const tx = beginLarge(shard);
  readScattered(tx);
  await shard.execute((other) => other.put("r10000b", bytes("1")));
  let lookups = 0;
  const { floor } = OrderedTree.prototype;
  await tx.commit((apply) =>
    shard.execute((own) => {
      const { mock } = t.mock.method(OrderedTree.prototype, "floor", floor);
      const result = apply(own);
      lookups += mock.callCount();
      mock.restore();
      return result;
    }),
  );
  assert.ok(lookups > 0 && lookups < 2_000, `${lookups} lookups`);
});

test("a large commit finds a conflict with any of its scattered reads", async () => {
  const { shard } = await openTestShard();
  for (const written of ["r00255a", "r19999a", "r00256c", "r5", "zz"]) {
    const tx = beginLarge(shard);
    readScattered(tx);
    // This range reaches beyond the later ones of its group.
    if (written > "r2")
      assert.deepEqual([...tx.range("r19990f", written === "r5" ? "r6" : undefined)], []);
    const committed = tx.commit();
    shard.run((other) => other.put(written, bytes("1")));
    await assert.rejects(committed, hasCode("CONFLICT"), written);
    await shard.execute((other) => other.delete(written));
  }
});

test("the checksum of a large commit is computed in advance, also if it runs again", async (t) => {
  const { shard, log } = await openTestShard();
  const appends = t.mock.method(log, "append").mock;
  const tx = shard.begin();
  for (const key of keys) tx.put(key, Buffer.alloc(500, key));
  tx.atCommit((own) => own.put("later", Buffer.alloc(100_000, "later")));
  await tx.commit(async (operation) => {
    assert.throws(() => shard.run((own) => (operation(own), assert.fail("undone"))));
    shard.run((other) => other.put("between", Buffer.alloc(200_000, "between")));
    return shard.run((own) => (own.put("earlier", bytes("1")), operation(own)));
  });
  await shard.tipDurable();
  assert.equal(appends.callCount(), 2);
  for (const { arguments: args } of appends.calls) {
    const [record] = args;
    const withoutKnown = { ...record, checksums: undefined };
    assert.deepEqual(encodeRecordHeader(record, 7), encodeRecordHeader(withoutKnown, 7));
    const unknown = record.chunks.filter((_, at) => record.checksums?.[at] === undefined);
    assert.ok(chunksByteLength(unknown) < 1_500_000);
  }
});
