import assert from "node:assert/strict";
import { test } from "node:test";
import { MANY_DELETED } from "../../../../test/support/deleted-rows.ts";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { SCAN_TOMBSTONES_MAX } from "../../../store/tombstone-limited-scan.ts";
import { deadLetterKey, deadLettersPrefix } from "../topics/rows.ts";
import { traverseEvents } from "./event-traversals.ts";
import type { EventTraversalOptions } from "./event-traversals.ts";

test("a traversal of dead letters ends its slice among many purged ones", async () => {
  const { shard } = await openTestShard();
  const keyAt = (offset: number) => deadLetterKey(1, 1, { partition: 0, offset });
  await shard.execute((tx) => {
    for (let offset = 1; offset <= MANY_DELETED; offset++) tx.delete(keyAt(offset));
  });
  const stepsAfter = (after: unknown) => {
    const how = { topic: { id: 1 }, from: 0, to: Infinity, reverse: false, after };
    return [...traverseEvents(shard.tip, "dead", how as unknown as EventTraversalOptions)];
  };
  let after: string | undefined;
  for (const offset of [SCAN_TOMBSTONES_MAX, 2 * SCAN_TOMBSTONES_MAX]) {
    const place = keyAt(offset).slice(deadLettersPrefix(1).length);
    assert.deepEqual(stepsAfter(after), [{ place, event: undefined, readBytes: Infinity }]);
    after = place;
  }
  assert.deepEqual(stepsAfter(after), []);
});
