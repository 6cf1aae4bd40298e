import assert from "node:assert/strict";
import { test } from "node:test";
import { EventsShard } from "../../../../test/support/events-shard.ts";
import {
  deadLetterIndexPrefix,
  groupRowKey,
  encodeJsonRowValue,
  prefixUpperBound,
} from "../topics/rows.ts";
import { decodeDeadLetterIndexEntry, deleteDeadLetter, putDeadLetter } from "./dead-index.ts";
import { indexDeadLetters } from "./dead-indexer.ts";

async function withGroup() {
  const { shard, model, clock } = await EventsShard.open({});
  const group = await shard.execute((tx) => {
    const topic = model.catalog.ensure(tx, "t");
    return model.groups.ensure(tx, topic, { name: "g", ephemeral: false });
  });
  const prefix = deadLetterIndexPrefix(group.topic.id, group.id);
  const entries = () =>
    Array.from(shard.tip.range(prefix, prefixUpperBound(prefix)), decodeDeadLetterIndexEntry);
  return { shard, model, clock, group, prefix, entries };
}

function letter(offset: number, deadAt: number) {
  const failed = { due: 1, createdAt: 1, deadAt, failures: 1, error: "no" };
  return { partition: 0, offset, failed: { ...failed, event: new Uint8Array(0) } };
}

test("the index has each dead letter once, at the time of its last death", async () => {
  const { shard, group, entries } = await withGroup();
  await shard.execute((tx) => {
    for (const each of [letter(0, 30), letter(1, 20), letter(2, 10), letter(2, 40)]) {
      putDeadLetter(tx, group, each);
    }
    deleteDeadLetter(tx, group, letter(0, 30));
  });
  const places = entries().map(({ offset, deadAt }) => [offset, deadAt]);
  assert.deepEqual(
    [places, group.deadLetters],
    [
      [
        [1, 20],
        [2, 40],
      ],
      2,
    ],
  );
});

test("indexDeadLetters() indexes the dead letters that an earlier version stored", async () => {
  const { shard, model, clock, group, prefix, entries } = await withGroup();
  await shard.execute((tx) => {
    for (let offset = 0; offset < 1200; offset++) putDeadLetter(tx, group, letter(offset, 5));
    tx.deleteRange(prefix, prefixUpperBound(prefix));
    const row = { id: group.id, createdAt: 1, ephemeral: false };
    tx.put(groupRowKey(group.topic.id, "g"), encodeJsonRowValue(row));
  });
  const reload = (): void => {
    model.onWrite("", undefined, shard.durableIndex);
    model.rebuild(shard.tip);
  };
  reload();
  assert.equal(group.isIndexed, false);
  await indexDeadLetters({ shard, clock, catalog: model.catalog, groups: model.groups }, [group]);
  reload();
  assert.deepEqual([entries().length, group.isIndexed], [1200, true]);
});

test("deleteDeadLetter() reads no row if the index is complete and is not being counted", async (t) => {
  const { shard, group, entries } = await withGroup();
  await shard.execute((tx) => putDeadLetter(tx, group, letter(0, 30)));
  await shard.execute((tx) => {
    const get = t.mock.method(tx, "get");
    deleteDeadLetter(tx, group, letter(0, 30));
    assert.equal(get.mock.callCount(), 0);
  });
  assert.deepEqual(entries(), []);
});
