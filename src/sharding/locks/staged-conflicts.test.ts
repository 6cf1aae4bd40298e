/** Tests that locks and watches find their rows in a staged commit without visiting its other rows. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { bytes, openTestShard } from "../../../test/support/test-shard.ts";
import { finishSteps } from "../../base/steps.ts";
import { watchedRowsOfKey } from "../../engine/keys/key-change-detector.ts";
import { documentRowPrefix } from "../../models/documents/rows.ts";
import { Keyspace } from "../../models/keys/rows.ts";
import { ZMapKeyspace } from "../../models/zmap/rows.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { RowsLockedError } from "../../shard/cross-shard-hooks.ts";
import type { Shard } from "../../shard/shard.ts";
import { stageWrites } from "../../shard/staged-writes.ts";
import { WriteOverlay } from "../../shard/write-overlay.ts";
import type { WriteSink } from "../../shard/write-overlay.ts";
import { DocumentReadWriteSet } from "./document-read-write-set.ts";
import { KeyLockTable } from "./key-locks.ts";
import { orderedMapLockStripes } from "./lock-names.ts";
import { RowLockTable } from "./row-locks.ts";

const space = new Keyspace(7);
const name = "a\0b";
const fields = space.hashFields(name);
const document = `${documentRowPrefix(1)}id`;
const value = bytes("x");

const keyWrites: Record<string, (sink: WriteSink) => void> = {
  "its header": (sink) => sink.put(space.header(name), value),
  "a field": (sink) => sink.delete(`${fields}field`),
  "a range of fields": (sink) => sink.deleteRange(`${fields}a`, `${fields}b`),
  "all keys": (sink) => space.ranges.forEach(({ start, end }) => sink.deleteRange(start, end)),
};

/** Commits `write` amid many other rows. Returns how often all of them were visited. */
function commit(t: TestContext, shard: Shard, write: (sink: WriteSink) => void = () => {}): number {
  const list = new WriteOverlay();
  for (let at = 0; at < 100; at++) {
    list.put(space.header(`other${at}`), value);
    list.put(`${documentRowPrefix(1)}other${at}`, value);
  }
  write(list);
  const staged = finishSteps(stageWrites(list));
  const replays = t.mock.method(list, "replayInto");
  shard.run((tx) => tx.applyStaged?.(staged));
  return replays.mock.callCount();
}

async function openLockedShard(t: TestContext) {
  const { shard } = await openTestShard();
  t.after(() => shard.close());
  const keys = new KeyLockTable();
  keys.take({ names: [space.header(name), ...orderedMapLockStripes(7, ["k"])], isWrite: false });
  const rows = new RowLockTable(new SimulatedClock());
  rows.hold(new DocumentReadWriteSet({ reads: { keys: [document], ranges: [] } }));
  shard.crossShard = {
    check: (operation) => [keys, rows].forEach((locks) => locks.check(operation)),
    copying: () => undefined,
  };
  return shard;
}

test("a staged commit beside locks and a watch does not visit its rows", async (t) => {
  const shard = await openLockedShard(t);
  const watch = shard.watched.watch(watchedRowsOfKey(space, name));
  assert.deepEqual([commit(t, shard), watch.isTouched], [0, false]);
});

const lockedWrites: typeof keyWrites = {
  ...keyWrites,
  "an entry of an ordered map": (sink) => sink.put(new ZMapKeyspace(7).row("k"), value),
  "a document": (sink) => sink.delete(document),
};

for (const [what, write] of Object.entries(lockedWrites)) {
  test(`a lock refuses a staged commit that writes ${what}`, async (t) => {
    const shard = await openLockedShard(t);
    assert.throws(() => commit(t, shard, write), RowsLockedError);
  });
}

for (const [what, write] of Object.entries(keyWrites)) {
  test(`the watch of a key notices a staged commit that writes ${what}`, async (t) => {
    const { shard } = await openTestShard();
    t.after(() => shard.close());
    const watch = shard.watched.watch(watchedRowsOfKey(space, name));
    assert.deepEqual([commit(t, shard, write), watch.isTouched], [0, true]);
  });
}
