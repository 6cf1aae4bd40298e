import assert from "node:assert/strict";
import { test } from "node:test";
import { RowStore } from "../../../../test/support/row-store.ts";
import { hasCode } from "../../../../test/support/test-shard.ts";
import { TopicCatalog } from "../topics/catalog.ts";
import { appendFiredLog } from "../topics/fired-log.ts";
import type { SeekTarget } from "./start-position.ts";
import { GroupRegistry, checkGroupName, checkSeekOffset } from "./groups.ts";
import { decodeGroupPosition, encodeGroupPosition } from "../topics/position.ts";
import type { StoredGroupPosition } from "../topics/position.ts";
import { deadLetterKey, groupRowKey, retriesPrefix, retryKey } from "../topics/rows.ts";

const settings = {
  partitions: 2,
  retentionMs: 0,
  retentionBytes: 0,
  dedupTtlMs: 1000,
  maxAttempts: 3,
  ackTimeoutMs: 30_000,
  retryBackoffMs: 1000,
};
const nothing = (): void => {};

/** A topic whose partition 0 fired offsets 5 to 7, due at 20, then 0 to 4, due at 10. */
function newGroups() {
  const store = new RowStore();
  const hooks = { onCreated: nothing, onRemoved: nothing, onPartitions: nothing };
  const catalog = new TopicCatalog(settings, hooks);
  const groups = new GroupRegistry(catalog, nothing);
  const topic = store.run((tx) => catalog.ensure(tx, "t"));
  const partition = topic.partition(0);
  const runs = [
    { due: 20, offset: 5, count: 3 },
    { due: 10, offset: 0, count: 5 },
  ];
  store.run((tx) => appendFiredLog(tx, partition, { spans: runs }));
  partition.nextOffset = 8;
  partition.durableSequence = partition.nextSequence;
  const ensure = (name: string, target?: SeekTarget) =>
    store.run((tx) => {
      const group = groups.ensure(tx, topic, { name, ephemeral: false });
      if (target !== undefined) groups.ensurePosition(tx, group, { partition, target });
      return group;
    });
  return { store, catalog, groups, topic, partition, ensure };
}

test("ensure() creates a group once; get() throws for an unknown group", () => {
  const { groups, topic, ensure } = newGroups();
  const group = ensure("g");
  assert.equal(ensure("g"), group);
  assert.equal(groups.get(topic, "g"), group);
  assert.notEqual(ensure("h").id, group.id);
  assert.throws(() => groups.get(topic, "x"), hasCode("NOT_FOUND"));
  for (const name of ["", "g".repeat(256)]) {
    assert.throws(() => checkGroupName(name), hasCode("INVALID_ARGUMENT"));
  }
  checkGroupName("g".repeat(255));
});

test("ensurePosition() creates a position at the target, and only once", () => {
  const start = { sequence: 0, offset: 0, offsetMin: 0, dueMin: 0, gaps: [] };
  const sent = (sequence: number, offsetMin = 0, number = 0) => {
    return { resume: new Map([[number, { sequence, offsetMin }]]) };
  };
  const cases: readonly (readonly [SeekTarget, object, readonly number[]])[] = [
    ["earliest", {}, [5, 6, 7, 0, 1, 2, 3, 4]],
    // The position follows the event that fired last.
    ["latest", { sequence: 8, offset: 5 }, []],
    [{ offset: 4 }, { offset: 4, offsetMin: 4 }, [5, 6, 7, 4]],
    // An offset beyond the end starts at the next event to be published.
    [{ offset: 50 }, { sequence: 8, offset: 8, offsetMin: 8 }, []],
    [{ time: 15 }, { dueMin: 15, dueMinEnd: 8 }, [5, 6, 7]],
    [sent(2), { sequence: 2, offset: 7 }, [7, 0, 1, 2, 3, 4]],
    [sent(4, 3), { sequence: 4, offset: 1, offsetMin: 3 }, [3, 4]],
    [sent(99), { sequence: 8, offset: 5 }, []],
    // The resume position does not list this partition, which was created later.
    [sent(4, 3, 1), {}, [5, 6, 7, 0, 1, 2, 3, 4]],
  ];
  for (const [target, position, offsets] of cases) {
    const { store, ensure } = newGroups();
    const at = ensure("g", target).partitions.get(0);
    assert.ok(at);
    assert.equal(ensure("g", "earliest").partitions.get(0), at);
    assert.deepEqual(decodeGroupPosition(store.get(at.key) as Uint8Array), {
      ...start,
      ...position,
    });
    at.fill(store);
    const taken: number[] = [];
    for (let span = at.take(99); span; span = at.take(99)) {
      for (let k = 0; k < span.count; k++) taken.push(span.offset + k);
    }
    assert.deepEqual(taken, offsets);
  }
});

test("checkSeekOffset() requires an offset that one of the partitions has reached", () => {
  const { topic, partition } = newGroups();
  const other = topic.partition(1);
  other.nextOffset = 3;
  for (const target of ["earliest", "latest", { time: 9e12 }, { offset: 8 }] as const) {
    checkSeekOffset(target, [other, partition]);
  }
  const wrong = /: Position in partition 1 of topic t must be at most 3, the end: got 4$/;
  assert.throws(() => checkSeekOffset({ offset: 4 }, [other]), wrong);
  assert.throws(() => checkSeekOffset({ offset: 9 }, topic.partitions), hasCode("OUT_OF_RANGE"));
});

test("clampPositions() clamps a position beyond the end, and leaves other positions unchanged", () => {
  const start = { sequence: 0, offset: 0, offsetMin: 0, dueMin: 0, gaps: [] };
  const cases: readonly (readonly [StoredGroupPosition, StoredGroupPosition])[] = [
    [
      { ...start, offset: 50, offsetMin: 50 },
      { ...start, offset: 8, offsetMin: 8 },
    ],
    [
      { ...start, dueMin: 15 },
      { ...start, dueMin: 15, dueMinEnd: 8 },
    ],
    [
      { ...start, offset: 8, offsetMin: 8 },
      { ...start, offset: 8, offsetMin: 8 },
    ],
    [
      { ...start, dueMin: 15, dueMinEnd: 3 },
      { ...start, dueMin: 15, dueMinEnd: 3 },
    ],
  ];
  for (const [stored, expected] of cases) {
    const { store, groups, topic, partition, ensure } = newGroups();
    const at = ensure("g", "earliest").partitions.get(0);
    assert.ok(at);
    store.run((tx) => tx.put(at.key, encodeGroupPosition(stored)));
    groups.load(store, topic);
    store.run((tx) => groups.clampPositions(tx, topic));
    assert.deepEqual(decodeGroupPosition(store.get(at.key) as Uint8Array), expected);
    assert.equal(at.isAhead, false);
    // Events published from now on are delivered, whatever their due time.
    store.run((tx) => appendFiredLog(tx, partition, { spans: [{ due: 12, offset: 8, count: 1 }] }));
    partition.durableSequence = partition.nextSequence;
    at.fill(store);
    let last = at.take(1);
    for (let span = last; span; span = at.take(1)) last = span;
    assert.equal(last?.offset, 8);
  }
});

test("seek() deletes the retries of the partition that it moves", () => {
  const { store, groups, partition, ensure } = newGroups();
  const group = ensure("g", "earliest");
  const at = group.partitions.get(0);
  assert.ok(at);
  const key = retryKey(retriesPrefix(at.topicId, at.groupId, 0), 50, 3);
  store.run((tx) => tx.put(key, Buffer.of(1)));
  store.run((tx) => groups.seek(tx, group, { at, target: "latest" }));
  assert.equal(store.get(key), undefined);
  assert.equal(group.moves, 1);
  assert.deepEqual([at.settledSequence, at.waiting], [partition.nextSequence, 0]);
});

test("remove() deletes the group's rows, and an undo restores the group", () => {
  const { store, groups, topic, partition, ensure } = newGroups();
  const group = ensure("g", "earliest");
  const other = ensure("h", "earliest");
  const letter = deadLetterKey(topic.id, group.id, { partition: 0, offset: 1 });
  store.run((tx) => tx.put(letter, Buffer.of(1)));
  assert.throws(() =>
    store.run((tx) => {
      groups.remove(tx, group);
      throw new Error("Undone");
    }),
  );
  assert.equal(groups.get(topic, "g"), group);
  assert.equal(partition.positions.size, 2);
  store.run((tx) => groups.remove(tx, group));
  const at = group.partitions.get(0);
  for (const key of [letter, groupRowKey(topic.id, "g"), at?.key ?? ""]) {
    assert.equal(store.get(key), undefined);
  }
  assert.deepEqual([...partition.positions], [other.partitions.get(0)]);
});

test("load() keeps the durable groups and returns the lost groups", () => {
  const { store, groups, topic, partition, ensure } = newGroups();
  const kept = ensure("kept", { offset: 4 });
  store.sync();
  const lost = ensure("lost", "earliest");
  store.run((tx) => {
    groups.ensurePosition(tx, kept, { partition: topic.partition(1), target: "earliest" });
  });
  store.rollBack();
  assert.deepEqual(groups.load(store, topic), [lost]);
  assert.deepEqual([...groups.of(topic).values()], [kept]);
  assert.deepEqual([...kept.partitions.keys()], [0]);
  assert.deepEqual([...partition.positions], [kept.partitions.get(0)]);
  assert.equal(topic.partition(1).positions.size, 0);
  assert.equal(kept.partitions.get(0)?.committedOffset, 4);
});
