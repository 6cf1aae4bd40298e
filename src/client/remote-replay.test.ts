import assert from "node:assert/strict";
import { test } from "node:test";
import type { StoredEvent } from "../engine/events/events-api.ts";
import { ReplayPosition } from "./remote-replay.ts";

type Place = readonly [at: number, partition: number, offset: number];

function eventAt([at, partition, offset]: Place): StoredEvent {
  const place = { at, partition, offset };
  return { topic: "t", id: "e", payload: Buffer.alloc(0), meta: {}, createdAt: 1, ...place };
}

/** The events, in replay order. */
const places: readonly Place[] = [
  [1, 0, 7],
  [2, 0, 0],
  [2, 0, 3],
  [2, 1, 0],
  [2, 1, 1],
  [3, 0, 1],
];

/** Returns the events that a stream with these options would yield. */
function streamOf({ from = 0, count = places.length }: { from?: number; count?: number }) {
  return places
    .filter(([at]) => at >= from)
    .slice(0, count)
    .map(eventAt);
}

for (let lostAfter = 0; lostAfter <= places.length; lostAfter++) {
  for (const count of [undefined, 2, 4, 5]) {
    test(`ReplayPosition resumes after ${lostAfter} events of ${count ?? "all"}`, () => {
      const position = new ReplayPosition({ topic: "t", ...(count && { count }) });
      const first = streamOf(position.remainingOptions()).slice(0, lostAfter);
      const passed = first.filter((event) => position.advance(event));
      if (!position.isAtEnd) {
        passed.push(
          ...streamOf(position.remainingOptions()).filter((event) => position.advance(event)),
        );
      }
      assert.deepEqual(passed, places.slice(0, count).map(eventAt));
    });
  }
}
