import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryEngine } from "../../../../test/support/memory-engine.ts";
import {
  BucketShards,
  cursorIdOf,
  keyedDocuments,
} from "../../../../test/support/sharded-buckets.ts";
import type { PlainDocument } from "../../../../test/support/sharded-buckets.ts";
import { Timestamp } from "../../../bson/types.ts";
import { BucketCatalog } from "../../../models/documents/catalog.ts";
import { isBlockedByMove } from "../../../models/documents/placement.ts";
import { globalNamespaceId } from "../../../models/namespaces/rows.ts";
import { mongoCodeOf } from "../../../mql/mql-error.ts";
import { SimulatedClock } from "../../../ports/simulated-clock.ts";
import { ClusterTimeTracker } from "../cluster-time.ts";
import { SnapshotRegistry } from "./snapshots.ts";

test("SnapshotRegistry: each snapshot is identified by a unique time", async () => {
  const { engine } = await memoryEngine();
  const clusterTime = new ClusterTimeTracker(new SimulatedClock());
  const snapshots = new SnapshotRegistry(clusterTime, () => engine.openSession());
  const first = snapshots.use(undefined);
  const second = snapshots.use(undefined);
  assert.notDeepEqual(first.time, second.time);
  assert.equal(snapshots.use(first.time), first);
  for (let count = 0; count < 99; count++) snapshots.use(undefined);
  assert.equal(snapshots.use(first.time), first);
  assert.equal(second.transaction.isOpen, false);
  const code = (asked: Timestamp): number | undefined => {
    try {
      return snapshots.use(asked) && undefined;
    } catch (error) {
      return mongoCodeOf(error);
    }
  };
  assert.deepEqual([code(second.time), code(new Timestamp(2 ** 31, 1))], [239, 72]);
  snapshots.close();
  assert.equal(first.transaction.isOpen, false);
});

test("a snapshot that is lost in the move of a bucket is SnapshotTooOld", async (t) => {
  const db = await BucketShards.start(t, { balancer: "off", delayMsMax: 3 });
  for (const insert of ["a", "b"]) await db.run({ insert, documents: keyedDocuments(900) });
  const moved = db.beginMove("b", 1);
  const catalog = new BucketCatalog(() => {});
  const { shard } = db.all.engine(0).shardParts;
  while (!isBlockedByMove(catalog.find(shard.tip, globalNamespaceId, "b") ?? {}))
    await db.all.time.advance(1);
  const opened = await db.run({ find: "a", readConcern: { level: "snapshot" } });
  await db.all.until(moved);
  const { atClusterTime } = opened["cursor"] as PlainDocument;
  const read = { find: "b", readConcern: { level: "snapshot", atClusterTime } };
  for (const command of [read, { getMore: cursorIdOf(opened), collection: "a" }, read]) {
    assert.equal((await db.ask(command))["codeName"], "SnapshotTooOld");
  }
});
