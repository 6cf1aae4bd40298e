import assert from "node:assert/strict";
import { test } from "node:test";
import { StreamMergeHeap } from "./stream-heap.ts";

/** The points of each stream as pairs of hour and offset, in scan order. */
const streams = [
  [
    [0, 5],
    [0, 9],
    [2, 1],
  ],
  [
    [0, 1],
    [2, 0],
  ],
  [[1, 3]],
] as const;

for (const isAscending of [true, false]) {
  test(`StreamMergeHeap gives points of all streams in order, ascending: ${isAscending}`, () => {
    const heap = new StreamMergeHeap(streams.length, isAscending, (a, b) => a < b);
    const points = streams.map((each) => (isAscending ? [...each] : each.toReversed()));
    const stand = (stream: number): boolean => {
      const [hour, offset] = points[stream]?.[0] ?? [];
      if (hour === undefined || offset === undefined) return false;
      heap.hours[stream] = hour;
      heap.offsets[stream] = offset;
      return true;
    };
    for (const stream of streams.keys()) if (stand(stream)) heap.add(stream);
    const read: string[] = [];
    for (let stream = heap.pop(); stream !== undefined; stream = heap.pop()) {
      const [hour = 0, offset = 0] = points[stream]?.shift() ?? [];
      read.push(`${hour}:${offset}`);
      if (stand(stream)) heap.push(stream, hour);
    }
    const sorted = ["0:1", "0:5", "0:9", "1:3", "2:0", "2:1"];
    assert.deepEqual(read, isAscending ? sorted : sorted.toReversed());
  });
}

test("StreamMergeHeap enters a large window in steps, whatever the order of its streams", () => {
  const count = 20_000;
  const read = (streamAt: (at: number) => number, inSteps: boolean) => {
    const heap = new StreamMergeHeap(count, true, () => false);
    for (let at = 0; at < count; at++) {
      const stream = streamAt(at);
      heap.hours[stream] = stream % 2;
      heap.offsets[stream] = stream % 7;
      heap.add(stream);
    }
    return Array.from({ length: count }, () => {
      if (inSteps && heap.isBeforeLargeWindow) assert.ok([...heap.enterWindow()].length > 4);
      return heap.pop();
    });
  };
  const expected = read((at) => at, false);
  assert.equal(new Set(expected).size, count);
  assert.deepEqual(
    read((at) => (at * 7919) % count, true),
    expected,
  );
});
