import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, hasCode } from "../../test/support/test-shard.ts";
import type { CronosError } from "../base/errors.ts";
import type { Key } from "../base/key.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import type { Row, TreeSnapshot } from "../store/base-tree.ts";
import { SnapshotTracker } from "./snapshot-tracker.ts";

/**
 * Creates snapshots of four rows with an adjustable pinned size, and counts unreleased resources.
 */
class FakeSnapshot implements TreeSnapshot {
  pinnedBytes: number;
  openScans = 0;
  isReleased = false;

  constructor(pinnedBytes: number) {
    this.pinnedBytes = pinnedBytes;
  }

  get(key: Key): Uint8Array {
    return bytes(key);
  }

  *range(): IterableIterator<Row> {
    this.openScans++;
    try {
      for (const key of "abcd") yield [key, bytes(key)];
    } finally {
      this.openScans--;
    }
  }

  release(): void {
    assert.equal(this.openScans, 0, "a scan must end before its snapshot");
    this.isReleased = true;
  }
}

async function open(...pinned: number[]) {
  const clock = new SimulatedClock();
  const ended: CronosError[] = [];
  const onEnded = (why: CronosError) => ended.push(why);
  const held = new SnapshotTracker({ clock, onEnded, pinnedBytesMax: 100 * 2 ** 20 });
  const views = pinned.map((size) => new FakeSnapshot(size * 2 ** 20));
  const snapshots = views.map((view) => held.hold(view));
  await clock.advance(4500);
  return { clock, held, views, snapshots, ended };
}

test("SnapshotTracker aborts snapshots that pin too much, largest first", async () => {
  const { held, views, snapshots, ended } = await open(90, 130, 0, 101);
  assert.deepEqual(held.stats, { ageMs: 4500, pinnedBytes: 130 * 2 ** 20 });
  held.abortTooLarge();
  assert.deepEqual(
    views.map(({ isReleased }) => isReleased),
    [false, true, false, true],
  );
  assert.deepEqual(
    ended.map(({ message }) => message),
    [
      "Read was aborted: its snapshot is 5 s old and prevents the reuse of 130 MB of disk space; " +
        "read less at a time, or consume the result faster",
      "Read was aborted: its snapshot is 5 s old and prevents the reuse of 101 MB of disk space; " +
        "read less at a time, or consume the result faster",
    ],
  );
  assert.throws(
    () => snapshots[1]?.get("a"),
    (error) => error === ended[0],
  );
  assert.throws(() => snapshots[1]?.range("", undefined), hasCode("OVERLOADED"));
  for (const snapshot of snapshots) snapshot.release();
  assert.deepEqual(held.stats, { ageMs: 0, pinnedBytes: 0 });
});

test("SnapshotTracker notifies a transaction, and never aborts a snapshot that pins nothing", async () => {
  const { held } = await open(0);
  const told: CronosError[] = [];
  const view = new FakeSnapshot(1);
  held.hold(view, (why) => told.push(why));
  assert.equal(held.abortLargest(", which is almost full"), true);
  assert.equal(held.abortLargest(", which is almost full"), false);
  assert.deepEqual(
    told.map(({ code, message }) => [code, message]),
    [
      [
        "CONFLICT",
        "Transaction is too old: its snapshot is 0 s old and prevents the reuse of 1 MB of disk " +
          "space, which is almost full; run it again, and end it sooner",
      ],
    ],
  );
  assert.equal(view.isReleased, true);
});

test("SnapshotTracker: an unfinished scan is closed with its snapshot, and then throws", async () => {
  const { held, snapshots, views } = await open(1, 0);
  const [scan, other] = snapshots.map((each) => each.range("", undefined)[Symbol.iterator]());
  assert.ok(scan !== undefined && other !== undefined);
  assert.equal(scan.next().value?.[0], "a");
  assert.equal(other.next().value?.[0], "a");
  const done = [...(snapshots[0]?.range("", undefined) ?? [])];
  assert.equal(done.length, 4);
  assert.equal(views[0]?.openScans, 1);
  held.abortLargest("");
  assert.throws(() => scan.next(), hasCode("OVERLOADED"), "rows must not be missing in silence");
  assert.equal(other.next().value?.[0], "b");
  snapshots[1]?.release();
  assert.throws(() => other.next(), /after its release/);
});
