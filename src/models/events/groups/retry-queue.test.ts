import assert from "node:assert/strict";
import { test } from "node:test";
import { RowStore } from "../../../../test/support/row-store.ts";
import type { Key } from "../../../base/key.ts";
import { RetryQueue } from "./retry-queue.ts";
import { encodeFailedEvent } from "./retry.ts";

const hourMs = 3_600_000;

function newQueue() {
  const store = new RowStore();
  const queue = new RetryQueue(1, 2, 3);
  queue.reset(store);
  const put = (retryAt: number, offset: number, bytes = 5): Key => {
    const key = queue.keyAt(retryAt, offset);
    const event = Buffer.alloc(bytes);
    const failed = { due: 1, createdAt: 1, deadAt: 0, failures: 1, error: "", event };
    store.run((tx) => tx.put(key, encodeFailedEvent(failed)));
    queue.added(key);
    return key;
  };
  /** Takes all due retries and returns their offsets. */
  const take = (now: number): number[] => {
    const offsets: number[] = [];
    for (;;) {
      queue.readDue(store, now);
      const retry = queue.take();
      if (retry === undefined) return offsets;
      offsets.push(retry.offset);
    }
  };
  return { store, queue, put, take };
}

test("readDue() reads each due retry once, in order", () => {
  const { queue, put, take } = newQueue();
  put(30, 3);
  put(10, 1);
  put(20, 2);
  assert.deepEqual(take(20), [1, 2]);
  assert.equal(queue.nextAt, 30);
  assert.deepEqual(take(29), []);
  assert.deepEqual(take(30), [3]);
  assert.equal(queue.nextAt, Number.POSITIVE_INFINITY);
  assert.equal(queue.waiting, 0);
});

test("readDue() limits the retries in memory by count and by bytes", () => {
  const { store, queue, put, take } = newQueue();
  for (let offset = 0; offset < 1500; offset++) put(10, offset);
  assert.equal(take(10).length, 1500);
  for (let offset = 0; offset < 12; offset++) put(20, offset, 1024 * 1024);
  queue.readDue(store, 20);
  let held = 0;
  while (queue.take() !== undefined) held++;
  assert.ok(held >= 4 && held <= 5, `${held} MiB`);
  assert.equal(held + take(20).length, 12);
});

test("keyAt() returns a key beyond the rows that were already read", () => {
  const { put, take } = newQueue();
  put(10, 5);
  assert.deepEqual(take(10), [5]);
  put(10, 4);
  assert.deepEqual(take(10), []);
  assert.deepEqual(take(11), [4]);
});

test("keyAt() does not make a retry wait for a clock that was set back", () => {
  const { put, take } = newQueue();
  put(2 * hourMs, 5);
  assert.deepEqual(take(2 * hourMs), [5]);
  put(hourMs, 4);
  assert.deepEqual(take(hourMs), [4]);
  // The retry that is currently delivered is not read again.
  assert.deepEqual(take(3 * hourMs), []);
});

test("a requeued retry is taken next", () => {
  const { store, queue, put } = newQueue();
  put(10, 1);
  put(11, 2);
  queue.readDue(store, 11);
  const retry = queue.take();
  assert.ok(retry !== undefined);
  queue.giveBack(retry);
  assert.equal(queue.waiting, 2);
  assert.equal(queue.take(), retry);
});

test("pick() finds the retry of an event, whether its time has come or not", () => {
  const { store, queue, put, take } = newQueue();
  put(10, 1);
  put(10, 2);
  put(hourMs, 3);
  queue.readDue(store, 10);
  assert.equal(queue.pick(store, 2)?.offset, 2);
  assert.equal(queue.pick(store, 2), undefined, "It is out");
  assert.equal(queue.pick(store, 3)?.offset, 3);
  assert.equal(queue.pick(store, 4), undefined, "There is none");
  assert.deepEqual(take(hourMs), [1]);
});
