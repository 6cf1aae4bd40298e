import assert from "node:assert/strict";
import { test } from "node:test";
import { PartitionFixture } from "../../../../test/support/partition-fixture.ts";
import { eventIdOf } from "../messages/stored-event.ts";
import { removeFiredEvents } from "../retention/retention.ts";
import { idsToRetain } from "./needed-ids.ts";

function idsOf({ store, partition }: PartitionFixture, now: number): string[] {
  const found = [...idsToRetain(store, partition, { before: now - 1000, now })];
  return found.flatMap((id) => (id === undefined ? [] : [eventIdOf(id.event)]));
}

test("idsToRetain() finds old events that are unfinished or were due within dedupTtlMs", () => {
  const fixture = new PartitionFixture();
  fixture.publish([10, 5000, 5500, 9000]);
  for (const now of [10, 5000, 5500]) fixture.fire(now);
  fixture.publish([9000]);
  assert.deepEqual(idsOf(fixture, 6000), ["e0", "e1", "e2", "e3"], "no group");
  fixture.settle(2);
  assert.deepEqual(idsOf(fixture, 6009), ["e1", "e2", "e3"]);
  assert.deepEqual(idsOf(fixture, 6010), ["e2", "e3"]);
  assert.deepEqual(idsOf(fixture, 8000), ["e2", "e3", "e4"]);
  const rule = { now: 6000, firedBefore: 6000, bytesMax: Infinity, offsetMax: Infinity };
  fixture.store.run((tx) => removeFiredEvents(tx, fixture.partition, rule));
  assert.deepEqual(idsOf(fixture, 6009), ["e1", "e2", "e3"], "after retention");
});

test("idsToRetain() pauses often, and finds each event once", () => {
  const fixture = new PartitionFixture();
  fixture.publish(
    Array.from({ length: 3000 }, (_, k) => 9000 + k),
    1,
  );
  const found = [...idsToRetain(fixture.store, fixture.partition, { before: 5000, now: 6000 })];
  const pauses = found.filter((id) => id === undefined).length;
  assert.equal(found.length - pauses, 3000);
  assert.ok(pauses >= 10, `${pauses} pauses`);
});
