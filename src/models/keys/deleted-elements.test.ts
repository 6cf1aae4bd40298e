import assert from "node:assert/strict";
import { test } from "node:test";
import { DeletedRowMeter, MANY_DELETED } from "../../../test/support/deleted-rows.ts";
import { keysFixture } from "../../../test/support/keys-fixture.ts";
import { must } from "../../base/assert.ts";
import { finishSteps, StepMeter } from "../../base/steps.ts";
import { ResultSizeLimiter } from "./result-limit.ts";
import { addToSet, readSet, removeFromSet } from "./sets/sets.ts";
import { combineSortedSets } from "./sorted/combine.ts";
import type { SortedSetRangeQuery } from "./sorted/ranges.ts";
import type { ScoredMember } from "./sorted/sorted-set.ts";
import {
  addToSortedSet,
  popFromSortedSetInSteps,
  readSortedSet,
  readSortedSetRange,
  removeFromSortedSet,
  removeSortedRange,
} from "./sorted/sorted-sets.ts";
import { ConsumerGroup } from "./streams/consumer-group.ts";
import {
  acknowledgeEntries,
  claimIdleEntries,
  deliverNewEntries,
  listPendingEntries,
} from "./streams/deliveries.ts";
import { addEntry, deleteEntries, trimStream } from "./streams/entries.ts";
import { fullStreamIdRange, lowestStreamId } from "./streams/stream-id.ts";
import { collectStreamEntries, Stream } from "./streams/stream.ts";

const key = "k";
const KEPT = 200;
/** Three runs of deleted elements surround two runs of kept ones. */
const COUNT = 3 * MANY_DELETED + 2 * KEPT;
const isKept = (_: unknown, at: number): boolean => at % (MANY_DELETED + KEPT) >= MANY_DELETED;

test("ranges of a sorted set pause among many deleted members", async (t) => {
  const meter = new DeletedRowMeter(t);
  const db = await keysFixture();
  const entries = Array.from({ length: COUNT }, (_, at) => ({ member: `${1e5 + at}`, score: at }));
  const kept = entries.filter(isKept);
  const members = entries.filter((each, at) => !isKept(each, at)).map(({ member }) => member);
  db.run((tx, keys) => addToSortedSet(tx, keys, { key, entries }));
  db.run((tx, keys) => removeFromSortedSet(tx, keys, { key, members }));
  const bound = <T>(value: T) => ({ value, isExclusive: false });
  const ranks = (min: number, max: number) => ({ by: "rank", min, max }) as const;
  const scores = { by: "score", min: bound(1), max: bound(COUNT) } as const;
  const queries: readonly (readonly [SortedSetRangeQuery, readonly ScoredMember[]])[] = [
    [{ range: ranks(0, -1) }, kept],
    [{ range: ranks(0, 0), reverse: true }, kept.slice(-1)],
    [{ range: ranks(KEPT - 1, KEPT) }, kept.slice(KEPT - 1, KEPT + 1)],
    [{ range: scores, offset: 150, count: 100, reverse: true }, kept.toReversed().slice(150, 250)],
    [{ range: { by: "lex", min: bound("1"), max: "last" }, count: 1 }, kept.slice(0, 1)],
  ];
  const set = must(readSortedSet(db.shard.tip, db.context(), key));
  for (const [query, expected] of queries) {
    const found = meter.assertYields(JSON.stringify(query), readSortedSetRange(set, query));
    assert.deepEqual(found, expected);
  }
  for (const operation of ["union", "inter", "diff"] as const) {
    const steps = combineSortedSets({ operation, sources: [set] });
    assert.deepEqual(meter.assertYields(operation, steps), kept);
  }
  db.run((tx, keys) => {
    const pop = popFromSortedSetInSteps(tx, keys, { key, end: "min", count: 1 });
    assert.deepEqual(meter.assertYields("a pop", pop), kept.slice(0, 1));
    const removal = removeSortedRange(tx, keys, { key, range: ranks(0, 1) });
    assert.equal(meter.assertYields("a removal", removal), 2);
  });
});

test("the draw of a set's member pauses among many deleted members", async (t) => {
  const meter = new DeletedRowMeter(t);
  const db = await keysFixture();
  const all = Array.from({ length: MANY_DELETED + KEPT }, (_, at) => String(at));
  db.run((tx, keys) => addToSet(tx, keys, { key, members: all }));
  const open = () => must(readSet(db.shard.tip, db.context(), key));
  const members = [...open().members()] as string[];
  const kept = members.splice(MANY_DELETED);
  db.run((tx, keys) => removeFromSet(tx, keys, { key, members }));
  const random = { next: () => 0, below: () => 0, bytes: (count: number) => new Uint8Array(count) };
  assert.deepEqual(meter.assertYields("a draw", open().sample(1, random)), kept.slice(0, 1));
});

test("ranges of a stream and of its pending entries pause among many deleted rows", async (t) => {
  const meter = new DeletedRowMeter(t);
  const db = await keysFixture();
  const entry = { key, id: undefined, fields: [Buffer.from("f"), Buffer.from("v")] };
  const ids = db.run((tx, keys) =>
    Array.from({ length: COUNT }, () => must(finishSteps(addEntry(tx, keys, entry)))),
  );
  const kept = ids.filter(isKept);
  const removed = ids.filter((each, at) => !isKept(each, at));
  const position = { lastId: lowestStreamId, entriesRead: 0 };
  const read = { consumer: "c", count: COUNT, noAck: false, limit: new ResultSizeLimiter() };
  const idsOf = (found: readonly { readonly id: string }[]) => found.map(({ id }) => id);
  db.run((tx, keys) => {
    const stream = Stream.open(tx, keys, key);
    const group = ConsumerGroup.create(stream, "g", position);
    finishSteps(deliverNewEntries(tx, group, { ...read, meter: new StepMeter() }));
    finishSteps(acknowledgeEntries(tx, group, removed));
    finishSteps(deleteEntries(tx, stream, removed));
  });
  db.run((tx, keys) => {
    const stream = Stream.open(tx, keys, key);
    const range = collectStreamEntries(stream.range(fullStreamIdRange));
    assert.deepEqual(idsOf(meter.assertYields("a range", range)), kept);
    assert.equal(meter.assertYields("the last entry", stream.lastEntry())?.id, kept.at(-1));
    const group = must(ConsumerGroup.find(stream, "g"));
    for (const consumer of [undefined, "c"]) {
      const steps = listPendingEntries(group, { ...fullStreamIdRange, consumer, minIdleMs: 0 });
      assert.deepEqual(idsOf(meter.assertYields("pending entries", steps)), kept);
    }
    const claim = { consumer: "d", minIdleMs: 0, justIds: true, start: lowestStreamId, count: 1 };
    const { claimed } = meter.assertYields("a claim", claimIdleEntries(tx, group, claim));
    assert.deepEqual(claimed, kept.slice(0, 1));
    const late = ConsumerGroup.create(stream, "h", position);
    const delivery = deliverNewEntries(tx, late, { ...read, meter: new StepMeter() });
    assert.deepEqual(idsOf(meter.assertYields("a delivery", delivery)), kept);
    const trim = { maxLength: KEPT, minId: lowestStreamId, isApproximate: false, limit: Infinity };
    assert.equal(meter.assertYields("a trim", trimStream(tx, stream, trim)), KEPT);
    assert.equal(stream.state.firstId, kept[KEPT]);
  });
});
