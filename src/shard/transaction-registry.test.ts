import assert from "node:assert/strict";
import { test } from "node:test";
import { liveMemory } from "../../test/support/live-memory.ts";
import { bytes, hasCode, openTestShard, text, nextTick } from "../../test/support/test-shard.ts";
import type { TestShard } from "../../test/support/test-shard.ts";
import { CronosError } from "../base/errors.ts";
import type { Key } from "../base/key.ts";
import type { InteractiveTransaction } from "./interactive.ts";
import type { ShardOptions } from "./shard-options.ts";

/** Writes new values and flushes them to the base tree at once. */
async function write({ shard }: TestShard, value: string, ...keys: Key[]): Promise<void> {
  await shard.execute((tx) => {
    for (const key of keys) tx.put(key, bytes(value));
  });
  await shard.flush();
}

async function open(options: Partial<ShardOptions> = {}): Promise<TestShard> {
  const parts = await openTestShard(options);
  await write(parts, "old", "a", "b", "c", "z");
  return parts;
}

async function turns(): Promise<void> {
  for (let n = 0; n < 10; n++) await nextTick();
}

interface Case {
  readonly name: string;
  readonly use: (transaction: InteractiveTransaction) => void;
  /** The concurrent writes, in addition to the write of row z. */
  readonly written?: readonly Key[];
  readonly ageMs?: number;
  /** The value of row z that the transaction reads afterwards. */
  readonly sees: "old" | "new";
}

const cases: readonly Case[] = [
  { name: "has read nothing", use: () => {}, sees: "new" },
  { name: "is young", use: () => {}, ageMs: 1900, sees: "old" },
  { name: "has read what is as it was", use: (tx) => tx.get("a"), written: ["b"], sees: "new" },
  { name: "has read what has changed", use: (tx) => tx.get("b"), written: ["b"], sees: "old" },
  {
    name: "has scanned what is as it was",
    use: (tx) => [...tx.range("a", "b\0")],
    written: ["c"],
    sees: "new",
  },
  {
    name: "has scanned what has changed",
    use: (tx) => [...tx.range("a", "c\0")],
    written: ["c"],
    sees: "old",
  },
  { name: "is in the middle of a scan", use: (tx) => void scanOf(tx).next(), sees: "old" },
  {
    name: "has assumed something of a row that has changed",
    use: (tx) => {
      tx.get("b");
      tx.assume("b", { holds: () => true });
    },
    written: ["b"],
    sees: "old",
  },
  {
    name: "has read without a check",
    use: (tx) => {
      tx.snapshotReads = true;
      tx.get("a");
    },
    sees: "old",
  },
  { name: "has told its version", use: (tx) => tx.readVersion, sees: "old" },
  { name: "has only written", use: (tx) => tx.put("b", bytes("1")), written: ["b"], sees: "new" },
];

function scanOf(transaction: InteractiveTransaction) {
  return transaction.range("a", undefined)[Symbol.iterator]();
}

for (const { name, use, written = [], ageMs = 2000, sees } of cases) {
  test(`TransactionRegistry.advanceSnapshots(): a transaction that ${name} sees the ${sees} value`, async () => {
    const parts = await open();
    const transaction = parts.shard.begin();
    use(transaction);
    await parts.clock.advance(ageMs);
    await write(parts, "new", "z", ...written);
    await turns();
    assert.equal(text(transaction.get("z")), sees);
    assert.equal(parts.storage.snapshots.size, 1);
    transaction.rollback();
    assert.equal(parts.storage.snapshots.size, 0);
  });
}

/**
 * Starts advancing a transaction that has read rows a and c, and returns once row a is compared.
 */
async function inTheMiddle(parts: TestShard): Promise<InteractiveTransaction> {
  const transaction = parts.shard.begin({ stepRows: 1 });
  for (const key of ["a", "c"]) transaction.get(key);
  await parts.clock.advance(2000);
  await write(parts, "new", "b", "z");
  assert.equal(parts.storage.snapshots.size, 2);
  return transaction;
}

test("TransactionRegistry.advanceSnapshots(): reads made during the comparison are compared too", async () => {
  for (const [key, sees] of [
    ["d", "new"],
    ["b", "old"],
  ] as const) {
    const parts = await open();
    const transaction = await inTheMiddle(parts);
    const before = text(transaction.get(key));
    await turns();
    assert.equal(text(transaction.get("z")), sees, key);
    assert.equal(text(transaction.get(key)), before);
    assert.equal(parts.storage.snapshots.size, 1);
  }
});

test("TransactionRegistry.advanceSnapshots(): the transaction may end meanwhile", async () => {
  const ends: readonly ((tx: InteractiveTransaction) => unknown)[] = [
    (tx) => tx.rollback(),
    (tx) => tx.commit(),
    (tx) => {
      tx.put("a", bytes("1"));
      return tx.commit();
    },
  ];
  for (const end of ends) {
    const parts = await open();
    await end(await inTheMiddle(parts));
    await turns();
    assert.equal(parts.storage.snapshots.size, 0, String(end));
  }
});

test("TransactionRegistry.advanceSnapshots(): deferred merges are recomputed", async () => {
  const parts = await open();
  const transaction = parts.shard.begin();
  const seen: string[] = [];
  const grow = (value: Uint8Array | undefined) => {
    seen.push(text(value));
    return bytes(`${text(value)}+`);
  };
  transaction.modify("b", grow);
  await parts.clock.advance(2000);
  await write(parts, "new", "b");
  await turns();
  transaction.modify("b", grow);
  assert.deepEqual(seen, ["old", "new", "new+"]);
  await transaction.commit();
  assert.equal(text(parts.shard.durable.get("b")), "new++");
});

test("TransactionRegistry: a transaction that cannot advance is aborted when it pins too much", async () => {
  const ended: CronosError[] = [];
  const onSnapshotEnded = (why: CronosError) => ended.push(why);
  const parts = await open({ pinnedBytesMax: 2 ** 20, onSnapshotEnded });
  const { shard, clock } = parts;
  const stays = shard.begin();
  const moves = shard.begin();
  const query = shard.snapshot();
  stays.get("b");
  moves.get("a");
  const large = "x".repeat(400_000);
  for (let n = 0; n < 3; n++) {
    assert.equal(stays.endedBy, undefined);
    await clock.advance(2000);
    await write(parts, large, "b");
    await turns();
  }
  assert.equal(shard.stats.snapshotPinnedBytes, 800_003);
  assert.equal(shard.stats.snapshotAgeMsMax, 6000);
  await write(parts, large, "b");
  assert.throws(() => stays.get("a"), hasCode("CONFLICT"));
  assert.throws(() => query.get("a"), hasCode("OVERLOADED"));
  assert.deepEqual(
    ended.map(({ code }) => code),
    ["CONFLICT", "OVERLOADED"],
  );
  assert.match(stays.endedBy?.message ?? "", /^Transaction is too old: .* run it again/);
  assert.equal(text(moves.get("a")), "old");
  assert.equal(shard.stats.transactions, 1);
});

test("a growing transaction is rolled back if transactions are exhausting the memory", async () => {
  const pressure = { isHigh: false, isExhausted: true };
  const { shard } = await openTestShard({ pressure, memtableBytesMax: 64 * 1024 * 1024 });
  const megabyte = Buffer.alloc(1024 * 1024);
  const [first, second, small] = [shard.begin(), shard.begin(), shard.begin()];
  for (let n = 0; n < 20; n++) first.put(`a${n}`, megabyte);
  const grow = (): void => {
    for (let n = 0; n < 20; n++) second.put(`b${n}`, megabyte);
  };
  assert.throws(grow, { code: "OVERLOADED", message: /rolled back.* out of memory/ });
  small.put("c", megabyte);
  await Promise.all([first.commit(), small.commit(), assert.rejects(second.commit())]);
  assert.equal([...shard.tip.range("", undefined)].length, 21);
});

test("a transaction that has been rolled back keeps no callbacks, which may refer to much data", async () => {
  const { shard } = await openTestShard();
  const transaction = shard.begin();
  transaction.atCommit(() => {});
  transaction.rollback();
  assert.equal(transaction.lastAtCommit, undefined);
});

test("the error that ends a transaction does not keep the arguments of its call", async () => {
  const { shard } = await open();
  const transaction = shard.begin();
  const fail = (): WeakRef<object> => {
    const argument = { value: "large" };
    const call = () => transaction.end(new CronosError("OVERLOADED", argument.value));
    call();
    return new WeakRef(argument);
  };
  const watched = fail();
  await liveMemory();
  assert.equal(watched.deref(), undefined);
  assert.throws(() => transaction.get("a"), hasCode("OVERLOADED"));
});

test("when memory is exhausted, the newest large transactions make room for older ones", async () => {
  const pressure = { isHigh: false, isExhausted: false };
  const { shard } = await openTestShard({ pressure, memtableBytesMax: 2 ** 26 });
  const value = new Uint8Array(12 * 2 ** 20);
  const [oldest, middle, newest, small] = [
    shard.begin(),
    shard.begin(),
    shard.begin(),
    shard.begin(),
  ];
  for (const [at, each] of [oldest, middle, newest].entries()) each.put(`k${at}`, value);
  small.put("small", bytes("1"));
  pressure.isExhausted = true;
  oldest.put("more", value.subarray(2 ** 20));
  assert.throws(() => newest.get("a"), hasCode("OVERLOADED"));
  assert.throws(() => middle.get("a"), hasCode("OVERLOADED"));
  assert.throws(() => shard.begin().put("last", value), hasCode("OVERLOADED"));
  await Promise.all([oldest.commit(), small.commit()]);
  await shard.close();
});

test("retries after a lack of memory begin as large transactions end, or with time", async () => {
  const { shard, clock } = await open();
  const [ending, staying] = [shard.begin(), shard.begin()];
  for (const each of [ending, staying]) each.put("large", new Uint8Array(2 ** 19));
  let begun = 0;
  for (let count = 0; count < 8; count++) void shard.memoryRetryTurn().then(() => begun++);
  const begunAfter = (ms: number) => clock.advance(ms).then(() => begun);
  shard.begin().rollback();
  assert.equal(await begunAfter(1), 0);
  ending.rollback();
  assert.equal(await begunAfter(1), 1);
  assert.equal(await begunAfter(1_000), 2);
  staying.rollback();
  assert.equal(await begunAfter(1_000), 6);
  await shard.close();
  assert.equal(begun, 8);
});
