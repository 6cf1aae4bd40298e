import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, openTestShard, text } from "../../test/support/test-shard.ts";
import { CronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import { finishSteps } from "../base/steps.ts";
import { SCAN_TOMBSTONES_MAX } from "../store/tombstone-limited-scan.ts";
import { FollowerShard } from "./follower-shard.ts";
import { RELOADING_ROWS_MIN, UPDATED_ROWS_MAX } from "./row-id-index.ts";
import type { IdTable } from "./row-id-index.ts";
import type { WriteListener } from "./shard-options.ts";
import { stageWrites } from "./staged-writes.ts";
import type { Transaction } from "./transaction.ts";
import { WriteOverlay } from "./write-overlay.ts";

const table: IdTable = { prefix: "t:", idsOf: (row) => [Number(text(row))] };

function swap(tx: Transaction): void {
  tx.put("t:a", bytes("2"));
  tx.put("t:b", bytes("1"));
  tx.delete("t:c");
}

async function openWithThree() {
  const parts = await openTestShard();
  await parts.shard.execute((tx) => {
    for (const [at, name] of ["a", "b", "c"].entries()) tx.put(`t:${name}`, bytes(`${at + 1}`));
  });
  return parts;
}

test("RowIdIndex follows applied and lost writes", async () => {
  const { shard, log } = await openWithThree();
  const index = shard.idIndexes.of(table);
  const keys = () => [1, 2, 3].map((id) => index.keyOf(id));
  await index.load();
  log.failNext(new CronosError("IO", "Disk broke"));
  const lost = shard.execute(swap);
  assert.deepEqual(keys(), ["t:b", "t:a", undefined]);
  await assert.rejects(lost);
  assert.deepEqual(keys(), ["t:a", "t:b", "t:c"]);
  await shard.close();
});

for (const count of [3, UPDATED_ROWS_MAX + 5]) {
  test(`RowIdIndex follows a staged commit of ${count} rows`, async () => {
    const { shard } = await openWithThree();
    const index = shard.idIndexes.of(table);
    await index.load();
    const list = new WriteOverlay({ isBelowFixed: true });
    for (let id = 10; id < 10 + count; id++) list.put(`t:n${id}`, bytes(`${id}`));
    list.delete("t:a");
    await shard.execute((tx) => tx.applyStaged?.(finishSteps(stageWrites(list))));
    for (let id = 10; id < 10 + count; id++) assert.equal(index.keyOf(id), `t:n${id}`);
    assert.deepEqual([index.keyOf(1), index.keyOf(2)], [undefined, "t:b"]);
    await shard.close();
  });
}

test("RowIdIndex finds unchanged rows without a scan while it is loaded again", async (t) => {
  const { shard } = await openWithThree();
  const index = shard.idIndexes.of(table);
  await index.load();
  await shard.execute((tx) => tx.put("t:z", bytes("4")));
  shard.run((tx) => {
    for (let id = 10; id < 10 + UPDATED_ROWS_MAX; id++) tx.put(`t:n${id}`, bytes(`${id}`));
    swap(tx);
  });
  index.reload();
  const scans = t.mock.method(shard.tip, "range").mock;
  assert.equal(index.keyOf(4), "t:z");
  assert.equal(scans.callCount(), 0);
  assert.deepEqual(
    [1, 2, 3].map((id) => index.keyOf(id)),
    ["t:b", "t:a", undefined],
  );
  await shard.close();
});

test("RowIdIndex follows a record that a follower reports before it is visible", async () => {
  const { shard, clock } = await openWithThree();
  const listeners: WriteListener[] = [];
  const rows = {
    index: logIndex(1),
    snapshot: () => shard.snapshot(),
    onWrite: (listener: WriteListener) => (listeners.push(listener), () => {}),
  };
  const follower = FollowerShard.follow(rows, clock);
  const index = follower.idIndexes.of(table);
  const keysAt = (record: number) => {
    rows.index = logIndex(record);
    assert.equal(follower.refresh(true), undefined);
    return [1, 2, 3].map((id) => index.keyOf(id));
  };
  await index.load();
  for (const key of ["t:a", "t:b", "t:c"]) listeners[0]?.(key, key, logIndex(3));
  assert.deepEqual(keysAt(2), ["t:a", "t:b", "t:c"]);
  await shard.execute(swap);
  assert.deepEqual(keysAt(3), ["t:b", "t:a", undefined]);
  await follower.close();
  await shard.close();
});

/** These rows sort before "t:z", and the last one has the id 10. */
function putMany(tx: Transaction): void {
  for (let id = 10; id < 15 + UPDATED_ROWS_MAX; id++) tx.put(`t:n${99_999 - id}`, bytes(`${id}`));
}

test("RowIdIndex needs no scan for a new, moved or unknown id after a large commit", async (t) => {
  const { shard } = await openWithThree();
  const index = shard.idIndexes.of(table);
  await index.load();
  // The reload then stays at its beginning.
  t.mock.method(index, "load", async () => {});
  const transaction = shard.begin();
  putMany(transaction);
  swap(transaction);
  transaction.atCommit((tx) => tx.put("t:y", bytes("4")));
  await transaction.commit();
  await shard.execute((tx) => {
    tx.delete("t:a");
    tx.put("t:z", bytes("2"));
  });
  const scans = t.mock.method(shard.tip, "range").mock;
  const keys = [1, 2, 3, 4, 5, 10].map((id) => index.keyOf(id));
  assert.deepEqual(keys, ["t:b", "t:z", undefined, "t:y", undefined, "t:n99989"]);
  assert.equal(scans.callCount(), 0);
  await shard.close();
});

for (const kind of ["staged", "not staged"]) {
  test(`RowIdIndex needs no scan after several large writes that are ${kind}`, async (t) => {
    const { shard } = await openWithThree();
    const index = shard.idIndexes.of(table);
    await index.load();
    t.mock.method(index, "load", async () => {});
    const write = async (also: (tx: Transaction) => void): Promise<unknown> => {
      if (kind === "not staged") return shard.execute((tx) => (putMany(tx), also(tx)));
      const transaction = shard.begin();
      putMany(transaction);
      also(transaction);
      return transaction.commit();
    };
    await write(swap);
    await shard.execute((tx) => tx.put("t:y", bytes("4")));
    await write((tx) => (tx.delete("t:a"), tx.put("t:z", bytes("2"))));
    const scans = t.mock.method(shard.tip, "range").mock;
    const keys = [1, 2, 3, 4, 5, 10].map((id) => index.keyOf(id));
    assert.deepEqual(keys, ["t:b", "t:z", undefined, "t:y", undefined, "t:n99989"]);
    assert.equal(scans.callCount(), 0);
    await shard.close();
  });
}

test("RowIdIndex finds an id that a large write without staging gives to two rows", async (t) => {
  const { shard } = await openWithThree();
  const index = shard.idIndexes.of(table);
  await index.load();
  t.mock.method(index, "load", async () => {});
  await shard.execute((tx) => {
    putMany(tx);
    for (const key of ["t:y", "t:z"]) tx.put(key, bytes("4"));
  });
  await shard.execute((tx) => tx.delete("t:z"));
  assert.equal(index.keyOf(4), "t:y");
  await shard.close();
});

for (const isLost of [false, true]) {
  test(`a staged commit of much of the table does not read its rows, lost: ${isLost}`, async (t) => {
    const { shard, log } = await openWithThree();
    const index = shard.idIndexes.of(table);
    await index.load();
    const transaction = shard.begin({ stagedWritesMin: 1 });
    for (let id = 10; id < 10 + RELOADING_ROWS_MIN; id++)
      transaction.put(`t:n${id}`, bytes(`${id}`));
    swap(transaction);
    const reads = t.mock.method(shard.tip, "get").mock;
    transaction.onApplied(() => reads.restore());
    if (isLost) log.failNext(new CronosError("IO", "Disk broke"));
    await (isLost ? assert.rejects(transaction.commit()) : transaction.commit());
    assert.ok(reads.callCount() < 10, `${reads.callCount()} rows were read`);
    const expected = isLost ? ["t:a", "t:b", "t:c"] : ["t:b", "t:a", undefined];
    const keys = () => [1, 2, 3].map((id) => index.keyOf(id));
    assert.deepEqual(keys(), expected);
    await index.load();
    assert.deepEqual(keys(), expected);
    if (!isLost) assert.equal(index.keyOf(10), "t:n10");
    await shard.close();
  });
}

for (const event of ["is lost", "has an id twice", "is followed by another"]) {
  test(`RowIdIndex finds all ids if a large commit ${event}`, async (t) => {
    const { shard, log } = await openWithThree();
    const index = shard.idIndexes.of(table);
    await index.load();
    t.mock.method(index, "load", async () => {});
    const commit = (write: (tx: Transaction) => void) => {
      const transaction = shard.begin();
      putMany(transaction);
      write(transaction);
      return transaction.commit();
    };
    const putFirst = (tx: Transaction): void => {
      tx.delete("t:a");
      tx.put("t:y", bytes("1"));
      if (event === "has an id twice") tx.put("t:z", bytes("1"));
    };
    if (event === "is lost") {
      log.failNext(new CronosError("IO", "Disk broke"));
      await assert.rejects(commit(putFirst));
    } else {
      await commit(putFirst);
      await shard.execute((tx) => {
        tx.delete("t:z");
        tx.put("t:x", bytes("4"));
      });
      if (event === "is followed by another") await commit(() => {});
    }
    const expected = event === "is lost" ? ["t:a", undefined] : ["t:y", "t:x"];
    assert.deepEqual([index.keyOf(1), index.keyOf(4)], expected);
    await shard.close();
  });
}

for (const isReloaded of [false, true]) {
  test(`RowIdIndex needs no scan after many lost writes, reloaded before: ${isReloaded}`, async (t) => {
    const { shard, log } = await openWithThree();
    const index = shard.idIndexes.of(table);
    await index.load();
    const loads = t.mock.method(index, "load", async () => {}).mock;
    log.failNext(new CronosError("IO", "Disk broke"));
    shard.run(swap);
    shard.run((tx) => (putMany(tx), tx.delete("t:a")));
    if (isReloaded) {
      // The lookup of an unknown id completes this reload.
      index.reload();
      assert.equal(index.keyOf(4), undefined);
    }
    await assert.rejects(shard.tipDurable());
    const scans = t.mock.method(shard.tip, "range").mock;
    const keys = () => [1, 2, 3, 4, 10].map((id) => index.keyOf(id));
    assert.deepEqual(keys(), ["t:a", "t:b", "t:c", undefined, undefined]);
    assert.equal(scans.callCount(), 0);
    loads.restore();
    await index.load();
    assert.deepEqual(keys(), ["t:a", "t:b", "t:c", undefined, undefined]);
    await shard.close();
  });
}

const unknownLosses: Readonly<Record<string, (tx: Transaction) => void>> = {
  "a range": (tx) => tx.deleteRange("t:a", "t:b"),
  "many rows": (tx) => (putMany(tx), tx.delete("t:a")),
};

for (const [name, write] of Object.entries(unknownLosses)) {
  test(`RowIdIndex finds the ids of ${name}, written before it was loaded and then lost`, async () => {
    const { shard, log } = await openWithThree();
    const index = shard.idIndexes.of(table);
    log.failNext(new CronosError("IO", "Disk broke"));
    shard.run(write);
    assert.deepEqual([index.keyOf(1), index.isLoaded], [undefined, true]);
    await assert.rejects(shard.tipDurable());
    assert.equal(index.keyOf(1), "t:a");
    await shard.close();
  });
}

test("RowIdIndex finds the ids that a lost write has removed before the index existed", async () => {
  const { shard, log } = await openWithThree();
  log.failNext(new CronosError("IO", "Disk broke"));
  shard.run((tx) => (putMany(tx), tx.delete("t:a")));
  const index = shard.idIndexes.of(table);
  assert.deepEqual([index.keyOf(1), index.isLoaded], [undefined, true]);
  await assert.rejects(shard.tipDurable());
  assert.equal(index.keyOf(1), "t:a");
  await shard.close();
});

test("RowIdIndex needs no scan however many large commits follow each other", async (t) => {
  const { shard } = await openWithThree();
  const index = shard.idIndexes.of(table);
  await index.load();
  t.mock.method(index, "load", async () => {});
  t.mock.getter(index, "stagedRowsMax", () => 0);
  for (let id = 10; id < 30; id++) {
    const transaction = shard.begin({ stagedWritesMin: 1 });
    transaction.put(`t:n${id}`, bytes(`${id}`));
    await transaction.commit();
    const keys = [1, 4, id].map((it) => index.keyOf(it));
    assert.deepEqual([...keys, index.isLoaded], ["t:a", undefined, `t:n${id}`, false]);
  }
  await shard.close();
});

test("RowIdIndex reports a damaged row in lookups, and not when it is loaded", async () => {
  const { shard } = await openWithThree();
  const idsOf = (row: Uint8Array) =>
    text(row) === "2" ? assert.fail("damaged") : table.idsOf(row);
  const index = shard.idIndexes.of({ ...table, idsOf });
  await index.load();
  assert.throws(() => index.keyOf(3), /damaged/);
  await shard.execute((tx) => tx.delete("t:b"));
  assert.equal(index.keyOf(3), "t:c");
  await shard.close();
});

for (const isLoadedFirst of [true, false]) {
  for (const [deleted, left] of [
    ["t:a", "t:z"],
    ["t:z", "t:a"],
  ] as const) {
    test(`an id of two rows stays if ${deleted} is deleted, loaded first: ${isLoadedFirst}`, async () => {
      const { shard } = await openWithThree();
      if (isLoadedFirst) await shard.idIndexes.of(table).load();
      await shard.execute((tx) => tx.put("t:z", bytes("1")));
      const index = shard.idIndexes.of(table);
      await index.load();
      await shard.execute((tx) => tx.delete(deleted));
      assert.equal(index.keyOf(1), left);
      await shard.close();
    });
  }
}

test("RowIdIndex loads the rows behind many deleted ones in several steps", async (t) => {
  const { shard } = await openWithThree();
  const deleted = Array.from({ length: 3 * SCAN_TOMBSTONES_MAX }, (_, at) => `t:a${at}`);
  await shard.execute((tx) => deleted.forEach((key) => tx.put(key, bytes("9"))));
  await shard.execute((tx) => deleted.forEach((key) => tx.delete(key)));
  const scans = t.mock.method(shard.tip, "range").mock;
  const index = shard.idIndexes.of(table);
  await index.load();
  assert.ok(scans.callCount() >= 3, `${scans.callCount()} scans`);
  assert.deepEqual(
    [1, 2, 3, 9].map((id) => index.keyOf(id)),
    ["t:a", "t:b", "t:c", undefined],
  );
  await shard.close();
});

test("RowIdIndex loads large rows in more steps", async (t) => {
  const { shard } = await openTestShard();
  await shard.execute((tx) => {
    for (let id = 0; id < 20; id++) tx.put(`t:${id}`, bytes(`${id}`.padEnd(20_000)));
  });
  const ranges = t.mock.method(shard.tip, "range").mock;
  const index = shard.idIndexes.of(table);
  await index.load();
  assert.ok(ranges.callCount() >= 10, `${ranges.callCount()} scans`);
  for (let id = 0; id < 20; id++) assert.equal(index.keyOf(id), `t:${id}`);
  await shard.close();
});
