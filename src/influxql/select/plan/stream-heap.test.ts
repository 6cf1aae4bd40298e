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
    const heap = new StreamMergeHeap(isAscending, (a, b) => a < b);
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
