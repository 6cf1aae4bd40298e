import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, hasCode, openWithRows, formatRows, text } from "../../test/support/test-shard.ts";
import { isCronosError } from "../base/errors.ts";
import type { Key } from "../base/key.ts";
import type { Transaction } from "./transaction.ts";

const put = (key: Key) => (tx: Transaction) => tx.put(key, bytes("1"));
const remove = (key: Key) => (tx: Transaction) => tx.delete(key);

test("InteractiveTransaction commits however much others wrote since it began", async () => {
  const { shard } = await openWithRows("a", "b", "c");
  const same = shard.begin();
  const changed = shard.begin();
  const ranged = shard.begin();
  for (const transaction of [same, changed]) transaction.get("a");
  changed.get("c");
  assert.equal([...ranged.range("a", "d")].length, 3);
  await shard.execute(put("c"));
  // Keys of 1.9 kB quickly fill the 64 MiB commit history.
  const long = "x".repeat(1_800);
  for (let n = 0; n < 40_000; n += 400) {
    await shard.execute((tx) => {
      for (let k = n; k < n + 400; k++) tx.put(`${long}${k}`, bytes(""));
    });
  }
  for (const transaction of [same, changed, ranged]) transaction.put("d", bytes("1"));
  await same.commit();
  const atC = (error: unknown) => isCronosError(error, "CONFLICT") && error.details["key"] === "c";
  await assert.rejects(changed.commit(), atC);
  await assert.rejects(ranged.commit(), atC);
});

test("InteractiveTransaction.assume(): only the assumption is checked, and the write is corrected", async () => {
  const { shard } = await openWithRows("a", "b");
  const corrected: string[] = [];
  const begin = () => {
    const transaction = shard.begin();
    transaction.get("a");
    transaction.assume("a", {
      holds: (row) => text(row) !== "1",
      correct: (_tx, row) => corrected.push(text(row)),
    });
    transaction.put("c", bytes("1"));
    return transaction;
  };
  await begin().commit();
  const broken = begin();
  const kept = begin();
  const readBefore = shard.begin();
  readBefore.get("a");
  readBefore.get("a");
  readBefore.assume("a", { holds: () => true });
  readBefore.put("d", bytes("1"));
  await shard.execute(put("a"));
  await assert.rejects(broken.commit(), hasCode("CONFLICT"));
  await shard.execute(remove("a"));
  await kept.commit();
  assert.deepEqual(corrected, ["0", "none"]);
  await assert.rejects(readBefore.commit(), hasCode("CONFLICT"));
  assert.equal(formatRows(shard.durable), "b=0 c=1");
});

test("InteractiveTransaction.checkRow() checks the row even during snapshot reads", async () => {
  const { shard } = await openWithRows("a", "b");
  const transaction = shard.begin();
  transaction.snapshotReads = true;
  transaction.get("b");
  transaction.get("a");
  transaction.checkRow("a");
  transaction.put("c", bytes("1"));
  await shard.execute(put("b"));
  await shard.execute(put("a"));
  await assert.rejects(transaction.commit(), (error) => {
    return isCronosError(error, "CONFLICT") && error.details["key"] === "a";
  });
});

test("InteractiveTransaction.savepoint() keeps assumptions but drops their corrections", async () => {
  const { shard } = await openWithRows("a");
  const corrected: string[] = [];
  const begin = (snapshotReads: boolean) => {
    const transaction = shard.begin();
    transaction.snapshotReads = snapshotReads;
    const part = (): void => {
      transaction.get("a");
      transaction.assume("a", {
        holds: (row) => row !== undefined,
        correct: (_tx, row) => corrected.push(text(row)),
      });
      throw new RangeError("no");
    };
    assert.throws(() => transaction.savepoint(part), RangeError);
    transaction.put("b", bytes("1"));
    return transaction;
  };
  const broken = begin(false);
  const unchecked = begin(true);
  await begin(false).commit();
  await shard.execute(remove("a"));
  await assert.rejects(broken.commit(), hasCode("CONFLICT"));
  await unchecked.commit();
  assert.deepEqual(corrected, []);
});

test("InteractiveTransaction.assume(): of many conditions, exactly the doubtful ones are checked", async () => {
  const { shard } = await openWithRows();
  const ascending = Array.from({ length: 1100 }, (_, n) => `k${1000 + n}`);
  for (const keys of [ascending, ascending.toReversed()]) {
    for (const at of [0, 255, 256, 300, 1024, 1099]) {
      const transaction = shard.begin();
      const checked = new Set<number>();
      for (const [n, key] of keys.entries()) {
        transaction.get(key);
        const holds = () => checked.add(n).has(n);
        transaction.assume(
          key,
          n === 600 ? { holds, isCheckedIfUnchanged: () => true } : { holds },
        );
      }
      const key = keys[at] as Key;
      await shard.execute(at === 300 ? (tx) => tx.deleteRange(key, `${key}\0`) : put(key));
      transaction.put("z", bytes("1"));
      await transaction.commit();
      assert.deepEqual(checked, new Set([at, 600]));
    }
  }
});
