import assert from "node:assert/strict";
import { test } from "node:test";
import { RowStore } from "../../../../test/support/row-store.ts";
import { encodeKeyText, encodeKeyU48 } from "../../../base/key.ts";
import { parkedEventsPrefix } from "../topics/rows.ts";
import { ParkedEventQueue } from "./parked-queue.ts";
import { encodeFailedEvent } from "./retry.ts";

function newQueue() {
  const store = new RowStore();
  const queue = new ParkedEventQueue(1, 2, 3);
  queue.reset(store);
  const put = (key: string, offset: number, row = queue.rowKey(key, 1, offset)): string => {
    const event = Buffer.from(`${key}${offset}`);
    const waiting = { due: 1, createdAt: 1, deadAt: 0, failures: 0, error: "", event };
    store.run((tx) => tx.put(row, encodeFailedEvent(waiting)));
    queue.added(row);
    return row;
  };
  const take = (key: string) => {
    const event = queue.first(store, key);
    return event === undefined ? undefined : queue.takeRow(event.row);
  };
  return { store, queue, put, take };
}

test("first() returns the oldest undelivered event of a key", () => {
  const { queue, put, take } = newQueue();
  for (const [key, offset] of [
    ["a", 7],
    ["b", 1],
    ["a", 300],
    ["", 5],
    ["a\x00", 2],
  ] as const) {
    put(key, offset);
  }
  assert.equal(queue.waiting, 5);
  const first = take("a");
  assert.equal(first?.offset, 7);
  assert.equal(take("a")?.offset, 300);
  assert.equal(take("a"), undefined);
  assert.equal(take("c"), undefined);
  assert.equal(take("")?.offset, 5);
  assert.deepEqual([queue.waiting, queue.out], [2, 3]);
  if (first !== undefined) queue.giveBack(first);
  assert.equal(take("a")?.offset, 7);
});

test("first() notices rows that are added, returned or removed before its last result", () => {
  const { store, queue, put, take } = newQueue();
  const firstOffset = () => queue.first(store, "a")?.offset;
  put("a", 5);
  assert.equal(firstOffset(), 5);
  const row = put("a", 2);
  const taken = take("a");
  assert.deepEqual([taken?.offset, firstOffset()], [2, 5]);
  if (taken !== undefined) queue.giveBack(taken);
  assert.equal(firstOffset(), 2);
  store.run((tx) => tx.delete(row));
  queue.removed(row);
  assert.equal(firstOffset(), 5);
});

test("an event is found by its offset, and forgotten with its row", () => {
  const { store, queue, put } = newQueue();
  const rows = [put("a", 1), put("a", 2), put("b", 3)] as const;
  assert.equal(queue.find(2), rows[1]);
  const out = queue.pick(store, 2);
  assert.equal(out?.offset, 2);
  assert.equal(queue.isOut(rows[1]), true);
  assert.equal(queue.pick(store, 2), undefined);
  queue.removed(rows[1]);
  queue.removed(rows[2]);
  assert.deepEqual([queue.find(2), queue.find(3)], [undefined, undefined]);
  assert.deepEqual(
    [["a", "b"].filter((key) => queue.hasKey(key)), queue.waiting, queue.out],
    [["a"], 1, 0],
  );
});

test("reset() rebuilds the counts from the rows", () => {
  const { store, queue, put, take } = newQueue();
  for (let offset = 0; offset < 10; offset++) put(`k${offset % 3}`, offset);
  take("k0");
  queue.reset(store);
  const keys = ["k0", "k1", "k2", "k3"].filter((key) => queue.hasKey(key));
  assert.deepEqual([queue.waiting, queue.out, keys], [10, 0, ["k0", "k1", "k2"]]);
});

test("nextReady() checks a key once, and only if its events are in this partition", (t) => {
  const { queue, put } = newQueue();
  put("full", 1);
  put("free", 2);
  for (const key of ["elsewhere", "full", "full", "free"]) queue.markReady(key);
  const admits = t.mock.fn((key: string) => key === "free");
  assert.deepEqual([queue.nextReady({ admits }), queue.nextReady({ admits })], ["free", "free"]);
  assert.deepEqual(
    admits.mock.calls.flatMap((call) => call.arguments),
    ["full", "free", "free"],
  );
});

test("rows of earlier releases, whose keys have no due time, come first", () => {
  const { store, queue, put, take } = newQueue();
  put("a", 2, queue.rowKey("a", Date.UTC(2030, 0), 2));
  put("a", 9, parkedEventsPrefix(1, 2, 3) + encodeKeyText("a") + encodeKeyU48(9));
  queue.reset(store);
  assert.deepEqual([take("a")?.offset, take("a")?.offset, take("a")], [9, 2, undefined]);
});

test("an event that an earlier release has parked keeps one row if it is parked again", () => {
  const { store, queue, put } = newQueue();
  put("a", 9, parkedEventsPrefix(1, 2, 3) + encodeKeyText("a") + encodeKeyU48(9));
  put("a", 9);
  assert.deepEqual([queue.waiting, [...queue.rows(store)].length], [1, 1]);
});
