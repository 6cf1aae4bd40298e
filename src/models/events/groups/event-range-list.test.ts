import assert from "node:assert/strict";
import { test } from "node:test";
import { EventRangeList } from "./event-range-list.ts";

/** Returns a list in which events 0 to 99 are queued. */
function hundred(): EventRangeList {
  const spans = new EventRangeList();
  const run = { sequence: 0, due: 5, offset: 1000, count: 100 };
  spans.append(run, { from: 0, to: 100, isLeftOut: false });
  return spans;
}

test("EventRangeList returns events in order, and requeued events first", () => {
  const spans = hundred();
  const first = spans.take(10);
  const second = spans.take(10);
  assert.ok(first !== undefined && second !== undefined);
  assert.deepEqual([first.offset, first.wasOut, second.offset], [1000, false, 1010]);
  spans.giveBack(first);
  assert.deepEqual([spans.queuedEvents, spans.outEvents], [90, 10]);
  const again = spans.take(100);
  assert.deepEqual([again?.offset, again?.count, again?.wasOut], [1000, 10, true]);
  assert.equal(spans.take(100)?.offset, 1020);
  assert.equal(spans.take(100), undefined);
});

test("EventRangeList.position() lists the unsettled events as gaps", () => {
  const spans = hundred();
  const taken = [10, 10, 10].map((count) => spans.take(count));
  for (const span of [taken[0], taken[2]]) if (span !== undefined) spans.markSettled(span);
  const gaps = [{ sequence: 10, count: 10 }];
  assert.deepEqual(spans.position(), { sequence: 30, offset: 1010, gaps });
  spans.advance();
  assert.deepEqual([spans.sequence, spans.settledEvents], [10, 10]);
});

test("EventRangeList.shorten() leaves the rest of a span as it was", () => {
  const spans = hundred();
  const span = spans.take(10);
  assert.ok(span !== undefined);
  spans.shorten(span, 4);
  assert.deepEqual([span.count, spans.outEvents, spans.queuedEvents], [4, 4, 96]);
  assert.equal(spans.take(100)?.wasOut, false);
});

test("EventRangeList.find() and pick() see only the events between head and read", () => {
  const spans = hundred();
  assert.equal(spans.find(99)?.sequence, 0);
  assert.equal(spans.find(100), undefined);
  const picked = spans.pick(50);
  assert.deepEqual([picked?.sequence, picked?.offset, picked?.count], [50, 1050, 1]);
  assert.equal(spans.queuedEvents, 99);
  assert.equal(spans.pick(50), undefined);
});

test("a span that has left the list does not keep later spans in memory", () => {
  const spans = hundred();
  const take = () => spans.take(1) ?? assert.fail();
  const passed = take();
  take();
  const kept = take();
  const merged = take();
  for (const span of [passed, kept, merged]) spans.markSettled(span);
  spans.advance();
  assert.deepEqual([passed.next, merged.next], [undefined, undefined]);
  assert.deepEqual(
    Array.from(spans, ({ count }) => count),
    [1, 2, 96],
  );
});
