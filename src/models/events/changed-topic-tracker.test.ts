import assert from "node:assert/strict";
import { test } from "node:test";
import { ChangedTopicTracker } from "./changed-topic-tracker.ts";
import {
  allBlocksPrefix,
  dedupPagePrefix,
  globalTopicRowPrefix,
  groupsPrefix,
  prefixUpperBound,
  schedulesPrefix,
} from "./topics/rows.ts";

test("a change is kept until a refresh has included its newest record", () => {
  const tracker = new ChangedTopicTracker();
  const [group, schedule] = [`${groupsPrefix(1)}g`, `${schedulesPrefix(2)}s`];
  tracker.add(group, group, 1);
  tracker.add(schedule, schedule, 2);
  tracker.add(groupsPrefix(3), prefixUpperBound(groupsPrefix(3)), 2);
  tracker.add(`${globalTopicRowPrefix}t`, `${globalTopicRowPrefix}t`, 2);
  tracker.add(group, group, 3);
  tracker.addTopic(1, 2);
  assert.deepEqual(
    [tracker.topicIds(), tracker.catalogRows(), tracker.isAll],
    [[1, 2, 3], [`${globalTopicRowPrefix}t`], false],
  );
  assert.deepEqual(
    [1, 2, 3].map((id) => tracker.hasSchedulesOf(id)),
    [true, true, false],
  );
  tracker.forget(2);
  assert.deepEqual([tracker.topicIds(), tracker.catalogRows()], [[1], []]);
  assert.equal(tracker.hasSchedulesOf(2), false);
});

test("a range over several topics changes all, and rows of no topic change none", () => {
  const tracker = new ChangedTopicTracker();
  tracker.add("Kabcdefg", "Kabcdefg", 1);
  tracker.add("A", "B", 1);
  tracker.add("F", undefined, 1);
  tracker.add(dedupPagePrefix, prefixUpperBound(dedupPagePrefix), 1);
  assert.deepEqual([tracker.topicIds(), tracker.catalogRows()], [[], []]);
  tracker.add(globalTopicRowPrefix, prefixUpperBound(globalTopicRowPrefix), 1);
  assert.deepEqual([tracker.isAll, tracker.catalogRows()], [false, undefined]);
  const ranges = [
    [groupsPrefix(1), groupsPrefix(3)],
    [allBlocksPrefix, prefixUpperBound(allBlocksPrefix)],
    ["E", "F"],
    ["", undefined],
  ] as const;
  for (const [start, end] of ranges) {
    tracker.add(start, end, 5);
    tracker.forget(4);
    assert.deepEqual([tracker.isAll, tracker.hasSchedulesOf(9)], [true, true]);
    tracker.forget(5);
    assert.equal(tracker.isAll, false);
  }
});
