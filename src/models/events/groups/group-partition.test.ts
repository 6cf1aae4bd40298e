import assert from "node:assert/strict";
import { test } from "node:test";
import { GroupFixture } from "../../../../test/support/group-fixture.ts";
import { decodeGroupPosition } from "../topics/position.ts";

const fromStart = { offsetMin: 0, dueMin: 0 };

/** Writes many rows to the fired log, with 100 events each. */
function firedRows(group: GroupFixture, rows: number): void {
  for (let row = 0; row < rows; row++) group.fire([{ count: 100, due: 1 }]);
}

test("GroupPartition.moveTo() reads a whole gap of any size", () => {
  const group = new GroupFixture(fromStart);
  firedRows(group, 100);
  group.fill();
  for (let span = 0; span < 100; span++) {
    group.take(100, 100);
    group.fill();
  }
  group.settle([99], false);
  assert.equal(decodeGroupPosition(group.stored).gaps[0]?.count, 9900);
  assert.deepEqual(group.drainFresh(), group.unsettled());
  assert.equal(group.unsettled().length, 9900);
});

test("GroupPartition.position() changes nothing, so that an operation can be undone", () => {
  const group = new GroupFixture(fromStart);
  group.fire([{ count: 3, due: 1 }]);
  for (let span = 0; span < 3; span++) group.take(1, 1);
  group.settle([0, 1], true);
  group.settle([2, 1], false);
  group.giveBack(0);
  assert.deepEqual(group.drain(), [0]);
  assert.deepEqual(group.drainFresh(), [0]);
});

test("GroupPartition.fill() skips excluded events in bounded steps", () => {
  const group = new GroupFixture({ offsetMin: 99_999, dueMin: 0 });
  group.at.moveTo({ sequence: 1, offset: 0, offsetMin: 99_999, dueMin: 0, gaps: [] }, group.store);
  firedRows(group, 1000);
  let steps = 0;
  group.reload();
  do {
    group.fill();
    steps++;
  } while (group.at.isBehind);
  assert.ok(steps > 3, `${steps} steps`);
  assert.equal(group.at.settledSequence, 99_999);
  assert.deepEqual(group.drain(), [99_999]);
});

test("GroupPartition.committedOffset follows the last settled event in firing order", () => {
  const group = new GroupFixture(fromStart);
  group.fire([{ count: 2, due: 1 }]);
  group.take(1, 1);
  group.take(1, 1);
  group.settle([1], false);
  assert.equal(group.at.committedOffset, 0);
  group.settle([0], false);
  assert.equal(group.at.committedOffset, 2);
});

test("GroupPartition.pick() takes an event from the middle, even if it was not read yet", () => {
  const group = new GroupFixture(fromStart);
  firedRows(group, 100);
  for (const sequence of [9_950, 250, 0]) {
    const span = group.at.pick(group.store, sequence);
    assert.deepEqual([span?.sequence, span?.count, span?.offset], [sequence, 1, sequence]);
    assert.equal(group.at.pick(group.store, sequence), undefined, "It is out");
  }
  assert.equal(group.at.pick(group.store, 10_000), undefined, "It did not fire");
  const rest = Array.from({ length: 10_000 }, (_, k) => k);
  assert.deepEqual(
    group.drain(),
    rest.filter((k) => ![0, 250, 9_950].includes(k)),
  );
});
