import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeKeyU16, encodeKeyU32 } from "../../../base/key.ts";
import {
  allBlocksPrefix,
  allHistoryNotesPrefix,
  prefixUpperBound,
} from "../../../models/events/topics/rows.ts";
import { selectMovingTopicRows } from "./moving-topic.ts";

test("selectMovingTopicRows() of some partitions leaves the others alone, on both shards", () => {
  const rows = (isLast: boolean) =>
    selectMovingTopicRows({ topicId: 7, part: { partitions: [1], isLast } });
  const block = (topic: number, partition: number) => {
    return allBlocksPrefix + encodeKeyU32(topic) + encodeKeyU16(partition);
  };
  const note = `${allHistoryNotesPrefix}${encodeKeyU32(7)}x`;
  const keys = [block(7, 1), block(7, 0), block(8, 1), note];
  assert.deepEqual(keys.map(rows(false).has), [true, false, false, false]);
  assert.deepEqual(keys.map(rows(true).has), [true, false, false, true]);
  const positions = `E\x06${encodeKeyU32(7)}${encodeKeyU32(3)}`;
  const own = positions + encodeKeyU16(1);
  assert.deepEqual(rows(false).partsOf([positions, prefixUpperBound(positions)]), [
    [own, prefixUpperBound(own)],
  ]);
});
