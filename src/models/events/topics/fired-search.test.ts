import assert from "node:assert/strict";
import { test } from "node:test";
import { PartitionFixture } from "../../../../test/support/partition-fixture.ts";
import { shardTimeMs } from "../../../base/ids.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { findFiredSpan } from "./fired-search.ts";
import { appendFiredLog } from "./fired-log.ts";

test("findFiredSpan() skips a backlog that fired between an event's due time and the event", () => {
  const fixture = new PartitionFixture();
  const { store, partition } = fixture;
  const count = 600;
  store.now = shardTimeMs(9000);
  const fire = (due: number, offset: number): void => {
    store.run((tx) => appendFiredLog(tx, partition, { spans: [{ due, offset, count: 1 }] }));
  };
  for (let offset = 0; offset < count; offset++) {
    fire(100 + (offset >> 3), offset);
    // This event is published while the backlog fires, and is due immediately.
    if (offset % 10 === 0) fire(9000, count + offset);
  }
  // The clock was set back.
  fire(50, 2 * count);
  let rows = 0;
  const view: ReadView = {
    get: (key) => store.get(key),
    *range(...given) {
      for (const row of store.range(...given)) {
        rows++;
        yield row;
      }
    },
  };
  for (let offset = 0; offset < count; offset += 37) {
    rows = 0;
    const span = findFiredSpan(view, partition, { due: 100 + (offset >> 3), offset });
    assert.equal(span?.offset, offset);
    assert.ok(rows <= 80, `${rows} rows for offset ${offset}`);
  }
  assert.equal(findFiredSpan(view, partition, { due: 50, offset: 2 * count })?.due, 50);
  assert.equal(findFiredSpan(view, partition, { due: 120, offset: 3 * count }), undefined);
});
