import assert from "node:assert/strict";
import { test } from "node:test";
import {
  bytes,
  hasCode,
  openTestShard,
  formatRows,
  text,
  nextTick,
} from "../../test/support/test-shard.ts";
import { AssertionError } from "../base/assert.ts";
import { logIndex } from "../base/ids.ts";
import type { Log } from "../log/log.ts";
import { MemoryLog } from "../log/memory/memory-log.ts";
import { keyBytesMax } from "../store/base-tree.ts";
import type { Transaction } from "./transaction.ts";

async function bodies(log: Log): Promise<string[]> {
  const texts: string[] = [];
  for await (const { body } of log.read(logIndex(1))) {
    texts.push(Buffer.from(body).toString("latin1"));
  }
  return texts;
}

test("OperationTransaction reads its own writes over the tip", async () => {
  const { shard } = await openTestShard();
  shard.run((tx) => {
    for (const key of ["a", "b", "c", "d"]) tx.put(key, bytes("1"));
  });
  shard.run((tx) => {
    tx.put("b", bytes("2"));
    tx.delete("c");
    tx.reserve("e", 2).write("22");
    assert.equal(String(tx.get("a")), "1");
    assert.equal(String(tx.get("b")), "2");
    assert.equal(tx.get("c"), undefined);
    assert.equal(formatRows(tx), "a=1 b=2 d=1 e=22");
    tx.deleteRange("a", "c");
    assert.deepEqual([...tx.range("", undefined, { reverse: true, limit: 1 })].length, 1);
    assert.equal(formatRows(tx), "d=1 e=22");
    assert.equal(formatRows(shard.tip), "a=1 b=1 c=1 d=1", "others see it when it has succeeded");
  });
  assert.equal(formatRows(shard.tip), "d=1 e=22");
});

test("OperationTransaction copies what put() is given", async () => {
  const { shard } = await openTestShard();
  const value = bytes("1");
  shard.run((tx) => tx.put("a", value));
  value.fill(0);
  assert.equal(formatRows(shard.tip), "a=1");
});

test("OperationTransaction that throws leaves no trace, and undoes hooks newest first", async () => {
  const { shard, log } = await openTestShard();
  const calls: string[] = [];
  shard.run((tx) => tx.put("a", bytes("1")));
  const attempt = () =>
    shard.run((tx) => {
      tx.put("a", bytes("2"));
      tx.deleteRange("", undefined);
      tx.onUndone(() => calls.push("undone 1"));
      tx.onApplied(() => calls.push("applied"));
      tx.onDurable(() => calls.push("durable"));
      tx.onUndone(() => calls.push("undone 2"));
      throw new Error("boom");
    });
  assert.throws(attempt, /boom/);
  shard.run((tx) => tx.put("b", bytes("3")));
  await shard.tipDurable();
  assert.deepEqual(calls, ["undone 2", "undone 1"]);
  assert.equal(formatRows(shard.durable), "a=1 b=3");
  assert.deepEqual(await bodies(log), ["\x01\x01a\x011\x01\x01b\x013"]);
});

test("OperationTransaction hooks: applied at once, durable with the record, in order", async () => {
  const { shard, log } = await openTestShard();
  const calls: string[] = [];
  const operation = (name: string) => (tx: Transaction) => {
    tx.onDurable(() => calls.push(`durable ${name}`));
    tx.onApplied(() => calls.push(`applied ${name}`));
    tx.onUndone(() => calls.push(`undone ${name}`));
    if (name !== "reader") tx.put(name, bytes("1"));
  };
  shard.run(operation("reader"));
  assert.deepEqual(calls.splice(0), ["applied reader", "durable reader"], "all is durable");
  log.hold();
  shard.run(operation("a"));
  shard.run(operation("b"));
  shard.run(operation("reader"));
  assert.deepEqual(calls.splice(0), ["applied a", "applied b", "applied reader"]);
  await nextTick();
  shard.run(operation("c"));
  shard.run(operation("reader"));
  assert.deepEqual(calls.splice(0), ["applied c", "applied reader"]);
  log.release();
  await shard.tipDurable();
  const inOrder = ["a", "b", "reader", "c", "reader"].map((name) => `durable ${name}`);
  assert.deepEqual(calls, inOrder);
});

test("OperationTransaction's onApplied hook may run another operation", async () => {
  const { shard } = await openTestShard();
  shard.run((tx) => {
    tx.put("a", bytes("1"));
    tx.onApplied(() => shard.run((next) => next.put("b", Buffer.from(next.get("a") ?? []))));
  });
  await shard.tipDurable();
  assert.equal(formatRows(shard.durable), "a=1 b=1");
});

test("OperationTransaction must not start inside another one, nor be used after its end", async () => {
  const { shard } = await openTestShard();
  const nested = [() => shard.run(() => {}), () => shard.begin()];
  let stale: Transaction | undefined;
  for (const inner of nested) {
    const attempt = () =>
      shard.run((tx) => {
        stale = tx;
        tx.put("a", bytes("1"));
        inner();
      });
    assert.throws(attempt, AssertionError);
  }
  assert.equal(formatRows(shard.tip), "");
  assert.throws(() => stale?.put("b", bytes("1")), /after its operation ended/);
  await shard.execute((tx) => tx.put("c", bytes("1")));
  assert.equal(formatRows(shard.durable), "c=1");
});

test("OperationTransaction with a key that is too long is undone, and the shard keeps working", async () => {
  const { shard } = await openTestShard();
  const long = "k".repeat(keyBytesMax + 1);
  for (const write of [
    (tx: Transaction) => tx.put(long, bytes("1")),
    (tx: Transaction) => tx.reserve(long, 1),
  ]) {
    const attempt = () =>
      shard.run((tx) => {
        tx.put("a", bytes("1"));
        write(tx);
      });
    assert.throws(attempt, hasCode("TOO_LARGE"));
  }
  await shard.execute((tx) => tx.put("b", bytes("1")));
  assert.equal(formatRows(shard.durable), "b=1");
});

test("OperationTransaction over 32 MB is TOO_LARGE, before it allocates the memory", async () => {
  const { shard } = await openTestShard();
  const bytesMax = 32 * 1024 * 1024;
  const isTooLarge = hasCode("TOO_LARGE");
  assert.throws(() => shard.run((tx) => tx.reserve("a", bytesMax + 1)), isTooLarge);
  assert.throws(() => shard.run((tx) => tx.reserve("a", 2 ** 40)), isTooLarge);
  assert.throws(() => shard.run((tx) => tx.reserve("a", bytesMax)), isTooLarge, "with its key");
  const caught = () =>
    shard.run((tx) => {
      tx.put("a", bytes("1"));
      assert.throws(() => tx.reserve("b", bytesMax), isTooLarge);
    });
  caught();
  await shard.tipDurable();
  assert.equal(formatRows(shard.durable), "a=1");
});

test("OperationTransaction.observed() lets an operation fill what is left of its record", async () => {
  const { shard, log } = await openTestShard({}, { log: new MemoryLog(64 * 1024) });
  const write = (key: string, share: number, factor: number): void => {
    const length = Math.floor(share * log.bodyBytesMax);
    shard.run((tx) => tx.observed?.({ factor, found: () => {} }, () => tx.reserve(key, length)));
  };
  assert.throws(() => write("a", 0.8, 1.5), hasCode("TOO_LARGE"));
  assert.throws(() => write("a", 1, 10), hasCode("TOO_LARGE"));
  write("a", 0.25, 1);
  assert.throws(() => write("b", 0.8, 10), hasCode("TOO_LARGE"));
  write("b", 0.7, 10);
  write("c", 0.4, 1);
  await shard.tipDurable();
  const keys = Array.from(shard.durable.range("", undefined), ([key]) => key);
  assert.deepEqual(keys, ["a", "b", "c"]);
});

test("OperationTransaction.savepoint() undoes the part that threw and its hooks, and nothing else", async () => {
  const { shard, log } = await openTestShard();
  const calls: string[] = [];
  const hooks = (tx: Transaction, name: string): void => {
    tx.onUndone(() => calls.push(`${name} undone`));
    tx.onApplied(() => calls.push(`${name} applied`));
    tx.onDurable(() => calls.push(`${name} durable`));
  };
  await shard.execute((tx) => tx.put("old", bytes("0")));
  await shard.execute((tx) => {
    for (let write = 0; write < 10; write++) tx.put(`a${write}`, bytes("1"));
    hooks(tx, "outer");
    const attempt = (): void => {
      tx.savepoint(() => {
        tx.put("a1", bytes("2"));
        tx.put("b", bytes("gone"));
        assert.equal(text(tx.get("b")), "gone");
        hooks(tx, "part");
        tx.savepoint(() => tx.delete("old"));
        tx.deleteRange("a2", "a9");
        throw new RangeError("no");
      });
    };
    assert.throws(attempt, RangeError);
    assert.throws(attempt, RangeError);
    assert.equal(text(tx.get("a1")), "1");
    assert.equal(text(tx.get("b")), "none");
    assert.equal(
      tx.savepoint(() => (tx.put("c", bytes("3")), 7)),
      7,
    );
  });
  const rows = `${Array.from({ length: 10 }, (_, n) => `a${n}=1`).join(" ")} c=3 old=0`;
  assert.equal(formatRows(shard.durable), rows);
  assert.deepEqual(calls, ["part undone", "part undone", "outer applied", "outer durable"]);
  assert.ok(!(await bodies(log)).join().includes("gone"), "The record has nothing of it either");
});

test("OperationTransaction.savepoint(): parts that fail late in a long operation stay cheap", async () => {
  const { shard } = await openTestShard();
  const count = 20_000;
  shard.run((tx) => {
    for (let row = 0; row < count; row++) tx.put(`row ${row}`, bytes("1"));
    // This would take minutes if each rollback rebuilt the index of all writes.
    for (let row = 0; row < count; row++) {
      const part = (): void => {
        tx.put(`row ${row}`, bytes("2"));
        assert.equal(text(tx.get(`row ${row}`)), "2");
        throw new RangeError("no");
      };
      assert.throws(() => tx.savepoint(part), RangeError);
    }
    assert.equal(text(tx.get("row 7")), "1");
  });
});

test("OperationTransaction.savepoint(): a failed assertion fails the operation, caught or not", async () => {
  const { shard } = await openTestShard();
  const part = (): void => {
    throw new AssertionError("Rows must be there");
  };
  const operation = (tx: Transaction): void => {
    tx.put("a", bytes("1"));
    assert.throws(() => tx.savepoint(part), AssertionError);
  };
  assert.throws(() => shard.run(operation), /Rows must be there/);
  shard.run((tx) => tx.put("b", bytes("1")));
  assert.equal(formatRows(shard.tip), "b=1");
});

test("OperationTransaction rejects a value without a length, and leaves the batch unchanged", async () => {
  const { shard } = await openTestShard();
  const noBytes = 42 as unknown as Uint8Array;
  shard.run((tx) => {
    assert.throws(() => tx.put("a", noBytes), hasCode("INVALID_ARGUMENT"));
    assert.throws(() => tx.reserve("a", Number.NaN), hasCode("INVALID_ARGUMENT"));
  });
  await shard.execute((tx) => tx.put("b", bytes("1")));
  assert.equal(formatRows(shard.durable), "b=1");
});

test("room() inside an operation fails the operation and never resolves", async () => {
  const { shard } = await openTestShard();
  const operation = (): void => void shard.execute((tx) => tx.put("a", bytes("1")));
  assert.throws(() => shard.run(operation), /must not call the database: use what the function/);
  await shard.execute((tx) => tx.put("b", bytes("1")));
  assert.equal(formatRows(shard.durable), "b=1");
});
