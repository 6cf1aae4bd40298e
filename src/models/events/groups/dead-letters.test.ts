import assert from "node:assert/strict";
import { test } from "node:test";
import { RowStore } from "../../../../test/support/row-store.ts";
import type { Key } from "../../../base/key.ts";
import type { DeadLetterFilter, DeadLetterBatch } from "./dead-letters.ts";
import { redriveOrPurgeDeadLetters, countDeadLetters, readDeadLetters } from "./dead-letters.ts";
import { EventEncoder } from "../messages/event-encoder.ts";
import { GroupPartition } from "./group-partition.ts";
import { Group } from "./group.ts";
import { GroupBlockCache } from "./group-block-cache.ts";
import { decodeFailedEvent, encodeFailedEvent } from "./retry.ts";
import { deadLetterKey } from "../topics/rows.ts";
import { Topic } from "../topics/topic.ts";

const topic = new Topic("t", {
  id: 1,
  createdAt: 5,
  partitions: 1,
  retentionMs: 0,
  retentionBytes: 0,
  dedupTtlMs: 1000,
  maxAttempts: 3,
  ackTimeoutMs: 30_000,
  retryBackoffMs: 1000,
});
const all: DeadLetterFilter = { topic, groupId: undefined, ids: undefined };
const history = { note: () => false };
const results = { purged: () => {} };
const times = { due: 10, createdAt: 5, deadAt: 20 };

/**
 * Stores the given number of dead letters for each group. The event at offset n has the id "en".
 */
function withLetters(counts: Readonly<Record<number, number>>) {
  const store = new RowStore();
  const woken: number[] = [];
  const groups = Object.entries(counts).map(([id, count]) => {
    const group = new Group(`g${id}`, topic, { id: Number(id), createdAt: 5, ephemeral: false });
    const at = new GroupPartition(group, topic.partition(0), {
      onWork: () => woken.push(group.id),
      blocks: new GroupBlockCache(),
    });
    group.partitions.set(0, at);
    store.run((tx) => {
      for (let offset = 0; offset < count; offset++) {
        const encoder = new EventEncoder();
        encoder.add({ topic: "t", id: `e${offset}`, at: 10, payload: "p" });
        const event = encoder.bytes.subarray(0, encoder.length);
        const row = encodeFailedEvent({ ...times, failures: 3, error: "hurt", event });
        tx.put(deadLetterKey(1, group.id, { partition: 0, offset }), row);
      }
    });
    group.deadLetters = count;
    return group;
  });
  const counted = () => groups.map(({ id }) => countDeadLetters(store, topic, id));
  return { store, groups, woken, counted };
}

const shown = ({ letters }: DeadLetterBatch): string =>
  letters.map(({ groupId, offset }) => `${groupId}:${offset}`).join(" ");

test("readDeadLetters() continues after the last dead letter of a page", () => {
  const { store } = withLetters({ 1: 3, 2: 2 });
  const pages: string[] = [];
  let after: Key | undefined;
  do {
    const part = readDeadLetters(store, all, { after, limit: 2 });
    pages.push(shown(part));
    after = part.next;
  } while (after !== undefined);
  assert.deepEqual(pages, ["1:0 1:1", "1:2 2:0", "2:1"]);
});

test("readDeadLetters() and countDeadLetters() filter by group and ids", () => {
  const { store, counted } = withLetters({ 1: 3, 2: 2 });
  const read = (filter: Partial<DeadLetterFilter>): string =>
    shown(readDeadLetters(store, { ...all, ...filter }, { after: undefined, limit: 99 }));
  assert.equal(read({ groupId: 2 }), "2:0 2:1");
  assert.equal(read({ ids: new Set(["e1", "e2", "x"]) }), "1:1 1:2 2:1");
  assert.equal(read({ groupId: 1, ids: new Set(["e0"]) }), "1:0");
  assert.equal(read({ topic: new Topic("u", { ...topic.row, id: 2 }) }), "");
  assert.equal(read({ topic: new Topic("t", { ...topic.row, partitions: 2, held: [1] }) }), "");
  assert.deepEqual(counted(), [3, 2]);
});

test("redriveOrPurgeDeadLetters() redrives dead letters as first attempts in their own group", () => {
  const { store, groups, woken, counted } = withLetters({ 1: 2, 2: 2 });
  const filter = { ...all, groupId: 2 };
  const work = { filter, after: undefined, groups, history, results };
  const change = { kind: "redriven", at: 77 } as const;
  assert.equal(shown(store.run((tx) => redriveOrPurgeDeadLetters(tx, work, change))), "2:0 2:1");
  assert.deepEqual(counted(), [2, 0]);
  assert.deepEqual(
    groups.map(({ deadLetters }) => deadLetters),
    [2, 0],
  );
  assert.deepEqual(new Set(woken), new Set([2]));
  const at = groups[1]?.partitions.get(0);
  assert.ok(at);
  for (const offset of [0, 1]) {
    const { failures, error, deadAt, due } = decodeFailedEvent(
      store.get(at.retries.keyAt(77, offset)) as Uint8Array,
    );
    assert.deepEqual([failures, error, deadAt, due], [0, "", 0, 10]);
  }
});

test("redriveOrPurgeDeadLetters() changes a bounded batch in one operation", () => {
  const { store, groups, counted } = withLetters({ 1: 1200 });
  const purge = (after: Key | undefined) => {
    const work = { filter: all, after, groups, history, results };
    return store.run((tx) => redriveOrPurgeDeadLetters(tx, work, { kind: "purged" }));
  };
  const first = purge(undefined);
  assert.equal(first.letters.length, 200);
  assert.equal(groups[0]?.deadLetters, 1000);
  const second = purge(first.next);
  assert.deepEqual([second.letters.length, second.next], [1000, undefined]);
  assert.deepEqual([counted(), groups[0]?.deadLetters], [[0], 0]);
});
