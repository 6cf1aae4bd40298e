import assert from "node:assert/strict";
import { test } from "node:test";
import { keyU16, keyU32 } from "../../base/key.ts";
import {
  allBlocksPrefix,
  allHistoryNotesPrefix,
  prefixEnd,
} from "../../models/events/topics/rows.ts";
import { movingTopicRows } from "./moving-topic.ts";

test("movingTopicRows() of some partitions leaves the others alone, on both shards", () => {
  const rows = (isLast: boolean) =>
    movingTopicRows({ topicId: 7, part: { partitions: [1], isLast } });
  const block = (topic: number, partition: number) => {
    return allBlocksPrefix + keyU32(topic) + keyU16(partition);
  };
  const note = `${allHistoryNotesPrefix}${keyU32(7)}x`;
  const keys = [block(7, 1), block(7, 0), block(8, 1), note];
  assert.deepEqual(keys.map(rows(false).has), [true, false, false, false]);
  assert.deepEqual(keys.map(rows(true).has), [true, false, false, true]);
  const positions = `E\x06${keyU32(7)}${keyU32(3)}`;
  const own = positions + keyU16(1);
  assert.deepEqual(rows(false).partsOf([positions, prefixEnd(positions)]), [[own, prefixEnd(own)]]);
});
