import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeKeyU48 } from "../../../base/key.ts";
import {
  firstOffsetFromBlockKey,
  partitionBlocksPrefix,
  catalogCountersKey,
  deadLetterKey,
  deadLettersPrefix,
  dedupPageKey,
  dedupIndexedOffsetKey,
  dedupSegmentKey,
  offsetFromDueIndexKey,
  timeFromDueIndexKey,
  dueIndexPrefix,
  sequenceFromFiredLogKey,
  firedEventLogPrefix,
  groupRowKey,
  nameFromGroupRowKey,
  encodeJsonRowValue,
  partitionRowKey,
  groupPositionKey,
  prefixUpperBound,
  readDeadLetterKey,
  decodeJsonRowValue,
  readRetryKey,
  retriesPrefix,
  retryKey,
  scheduleKey,
  topicRowKey,
} from "./rows.ts";

const big = 2 ** 48 - 1;

test("every kind of row has the number it always had", () => {
  const keys = [
    catalogCountersKey,
    topicRowKey("t"),
    partitionRowKey(1, 0),
    partitionBlocksPrefix(1, 0),
    dueIndexPrefix(1, 0),
    groupRowKey(1, "g"),
    groupPositionKey(1, 2, 0),
    retriesPrefix(1, 2),
    deadLettersPrefix(1),
    scheduleKey(1, "s"),
    dedupSegmentKey(1),
    dedupPageKey(1, 0),
    dedupIndexedOffsetKey(1, 0),
    firedEventLogPrefix(1, 0),
  ];
  const starts = keys.map((key) => `${key[0]}${key.charCodeAt(1)}`);
  assert.deepEqual(
    starts,
    Array.from(keys, (_, number) => `E${number}`),
  );
});

test("keys decode to the values that they were built from", () => {
  assert.equal(firstOffsetFromBlockKey(partitionBlocksPrefix(7, 3) + encodeKeyU48(big)), big);
  const due = dueIndexPrefix(7, 3) + encodeKeyU48(12) + encodeKeyU48(big);
  assert.deepEqual([timeFromDueIndexKey(due), offsetFromDueIndexKey(due)], [12, big]);
  assert.equal(sequenceFromFiredLogKey(firedEventLogPrefix(7, 3) + encodeKeyU48(5)), 5);
  assert.equal(nameFromGroupRowKey(groupRowKey(7, "Gruppe ü")), "Gruppe ü");
  const retry = retryKey(retriesPrefix(7, 8, 9), big, 10);
  assert.deepEqual(readRetryKey(retry), { partition: 9, retryAt: big, offset: 10 });
  const letter = deadLetterKey(7, 8, { partition: 9, offset: big });
  assert.deepEqual(readDeadLetterKey(letter), { groupId: 8, partition: 9, offset: big });
});

test("keys sort by topic, partition and number, inside their prefix", () => {
  const places = [
    [1, 0, 255],
    [1, 0, 256],
    [1, 255, 0],
    [1, 256, 0],
    [255, 0, 0],
    [256, 0, 0],
  ] as const;
  const keys = places.map(
    ([topic, part, offset]) => partitionBlocksPrefix(topic, part) + encodeKeyU48(offset),
  );
  assert.deepEqual(keys.toSorted(), keys);
  const prefix = partitionBlocksPrefix(1, 0);
  const inside = keys.filter((key) => key >= prefix && key < prefixUpperBound(prefix));
  assert.deepEqual(inside, keys.slice(0, 2));
});

test("a group's key is never a prefix of another group's key", () => {
  assert.ok(!groupRowKey(1, "ab").startsWith(groupRowKey(1, "a")));
});

test("decodeJsonRowValue() gives back what encodeJsonRowValue() wrote, from a view, too", () => {
  const value = { text: "ü€😀", list: [1, null], nested: { a: true } };
  const bytes = encodeJsonRowValue(value);
  const room = new Uint8Array(bytes.length + 6);
  room.set(bytes, 3);
  assert.deepEqual(decodeJsonRowValue(room.subarray(3, 3 + bytes.length)), value);
});
