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
import { SimulatedClock } from "../ports/simulated-clock.ts";
import type { Shard } from "./shard.ts";
import { KeyRangeSet, allKeysReadWriteSet, RetryPriorityRegistry } from "./retry-priorities.ts";
import type { ReadWriteSet } from "./retry-priorities.ts";

function area(...keys: string[]): KeyRangeSet {
  const result = new KeyRangeSet();
  for (const key of keys) result.put(key);
  return result;
}

function range(start: string, end?: string): KeyRangeSet {
  const result = new KeyRangeSet();
  result.deleteRange(start, end);
  return result;
}

const change = (...keys: string[]): ReadWriteSet => ({
  reads: area(...keys),
  writes: area(...keys),
});

test("KeyRangeSet.overlaps() compares keys and ranges", () => {
  const many = area(...Array.from({ length: 2_000 }, (_, n) => `k${n + 1000}`));
  const cases: readonly (readonly [KeyRangeSet, KeyRangeSet, boolean])[] = [
    [area("a", "b"), area("b", "c", "d"), true],
    [area("a"), area("b"), false],
    [area("b"), range("a", "c"), true],
    [area("c"), range("a", "c"), false],
    [range("a", "c"), range("b"), true],
    [range("a", "b"), range("b"), false],
    [many, area("k1500"), true],
    [many, area("z"), false],
    [many, area("k2999"), true],
  ];
  for (const [a, b, expected] of cases) {
    assert.equal(a.overlaps(b), expected);
    assert.equal(b.overlaps(a), expected);
  }
});

test("endAll() also ends an exclusive priority that has not begun", async () => {
  const turns = new RetryPriorityRegistry(new SimulatedClock());
  turns.take(change("a"));
  const waiting = turns.take(allKeysReadWriteSet);
  turns.endAll();
  await waiting?.begun;
  assert.equal(turns.exclusive, undefined);
});

test("retries on the same rows begin one after another", async () => {
  const turns = new RetryPriorityRegistry(new SimulatedClock());
  const taken = [change("a", "b"), change("c"), change("b", "c")].map((each) => turns.take(each));
  const begun = () => taken.map((each) => each?.hasBegun);
  await nextTick();
  assert.deepEqual(begun(), [true, true, false]);
  taken[0]?.end();
  await nextTick();
  assert.deepEqual(begun(), [true, true, false]);
  taken[1]?.end();
  await nextTick();
  assert.deepEqual(begun(), [true, true, true]);
  assert.equal(
    turns.findBlocking(() => area("b"), undefined),
    taken[2],
  );
  assert.equal(
    turns.findBlocking(() => area("b"), taken[2]),
    undefined,
  );
  assert.equal(
    turns.findBlocking(() => area("a"), undefined),
    undefined,
  );
});

test("a retry priority expires after one idle second, or after ten seconds in total", async () => {
  const clock = new SimulatedClock();
  const turns = new RetryPriorityRegistry(clock);
  const idle = turns.take(change("a"));
  const busy = turns.take(change("b"));
  await nextTick();
  const isHeld = (key: string) => turns.findBlocking(() => area(key), undefined) !== undefined;
  assert.deepEqual([isHeld("a"), isHeld("b")], [true, true]);
  for (let n = 0; n < 19; n++) {
    if (busy !== undefined) turns.markUsed(busy);
    await clock.advance(500);
  }
  assert.deepEqual([isHeld("a"), isHeld("b")], [false, true]);
  if (busy !== undefined) turns.markUsed(busy);
  await clock.advance(500);
  assert.equal(isHeld("b"), false);
  idle?.end();
});

/** Reads all rows and writes their sum; `beside` runs before the commit. */
async function sum(
  shard: Shard,
  beside: () => void,
  footprint?: ReadWriteSet,
): Promise<ReadWriteSet> {
  const taken = footprint === undefined ? undefined : shard.retryPriorities.take(footprint);
  await taken?.begun;
  const transaction = shard.begin({ turn: taken });
  let total = 0;
  for (const [, value] of transaction.range("a", "c")) total += Number(text(value));
  transaction.put("sum", bytes(String(total)));
  beside();
  await transaction.commit().catch(() => {});
  return transaction.failed ?? { reads: area(), writes: area() };
}

test("a long transaction that has failed commits before short ones", async () => {
  const { shard } = await openTestShard();
  await shard.execute((tx) => tx.put("a", bytes("1")));
  const short: Promise<unknown>[] = [];
  const increment = (): void => {
    const transaction = shard.begin();
    transaction.put("a", bytes(String(Number(text(transaction.get("a"))) + 1)));
    short.push(transaction.commit());
  };
  const failed = await sum(shard, increment);
  assert.equal(formatRows(shard.tip), "a=2");
  await sum(shard, increment, failed);
  await Promise.all(short);
  assert.equal(formatRows(shard.durable), "a=3 sum=2");
});

test("a commit that waits for a retry fails if the retry changes what it read", async () => {
  const { shard } = await openTestShard();
  const taken = shard.retryPriorities.take(change("a"));
  await taken?.begun;
  const first = shard.begin({ turn: taken });
  const other = shard.begin();
  for (const transaction of [first, other]) {
    transaction.put("a", transaction.get("a") ?? bytes("1"));
  }
  const commit = other.commit();
  const outcome = assert.rejects(commit, hasCode("CONFLICT"));
  await nextTick();
  await first.commit();
  await outcome;
});

test("an exclusive priority blocks all other writes", async () => {
  const { shard } = await openTestShard();
  const taken = shard.retryPriorities.take(allKeysReadWriteSet);
  await taken?.begun;
  const transaction = shard.begin({ turn: taken });
  assert.equal(transaction.get("a"), undefined);
  transaction.put("a", bytes("1"));
  const write = shard.execute((tx) => tx.put("a", bytes(`${text(tx.get("a"))}2`)));
  await nextTick();
  assert.equal(formatRows(shard.tip), "");
  await transaction.commit();
  await write;
  assert.equal(formatRows(shard.durable), "a=12");
});

test("an exclusive priority keeps the process alive until it ends or times out", async (t) => {
  const clock = new SimulatedClock();
  let alive = 0;
  t.mock.method(clock, "keepAlive", () => {
    alive++;
    return { cancel: () => void alive-- };
  });
  const registry = new RetryPriorityRegistry(clock);
  const ordinary = registry.take(change("a"));
  await ordinary?.begun;
  assert.equal(alive, 0);
  ordinary?.end();
  for (const ending of ["end", "timeout"]) {
    const exclusive = registry.take(allKeysReadWriteSet);
    await exclusive?.begun;
    assert.equal(alive, 1, ending);
    if (ending === "end") exclusive?.end();
    else await clock.advance(60_000);
    await nextTick();
    assert.equal(alive, 0, ending);
  }
});

test("KeyRangeSet covers many ranges with a few", () => {
  const set = range("z");
  const keys = Array.from({ length: 5_000 }, (_, at) => `k${(at * 7919) % 5_000}`);
  for (const key of keys) set.deleteRange(key, `${key}\0`);
  assert.ok(set.toJSON().ranges.length <= 1_005);
  for (const key of [...keys, "zz"]) assert.ok(set.overlaps(area(key)), key);
  assert.equal(set.overlaps(area("a")), false);
});

test("a priority with many conditions may be idle for longer", async () => {
  const clock = new SimulatedClock();
  const turns = new RetryPriorityRegistry(clock);
  const expiredAfter: number[] = [];
  for (const length of [0, 3_000, 50_000]) {
    const conditions = new Set(Array.from({ length }, (_, n) => `k${n}`));
    const priority = turns.take({ ...change(), conditions });
    assert.ok(priority);
    priority.onOverdue = (ms) => expiredAfter.push(ms);
  }
  await nextTick();
  await clock.advance(60_000);
  assert.deepEqual(expiredAfter, [1_000, 4_000, 10_000]);
});

test("a suspended priority does not expire, and its pauses do not count", async () => {
  const clock = new SimulatedClock();
  const priorities = new RetryPriorityRegistry(clock);
  const priority = priorities.take(allKeysReadWriteSet);
  await priority?.begun;
  const resume = priorities.suspend(priority);
  await clock.advance(20_000);
  resume?.(15_000);
  await clock.advance(999);
  assert.equal(priorities.exclusive, priority);
  await clock.advance(1);
  assert.equal(priorities.exclusive, undefined);
});
