import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { asBuffer } from "../../base/as-buffer.ts";
import { cpuWorkMeter } from "../../base/work-meter.ts";
import { readDocument } from "../../bson/read.ts";
import { ChangeLog } from "./change-log.ts";
import { encodeWatchedScope } from "./change-scope.ts";
import { decodeChange, encodeChange, readChangesFrom } from "./changes.ts";
import { RecentChangeEncoder } from "./recent-changes-codec.ts";
import { UnwatchedWriteCollector } from "./recent-changes.ts";
import { reconstructDescription } from "./reconstruct-description.ts";
import { changeLogRange } from "./rows.ts";

const before = encodeObject({ _id: 7, n: 1, text: "x".repeat(100) });
const after = encodeObject({ _id: 7, n: 2, text: "x".repeat(100) });
const description = reconstructDescription(before, after);

test("RecentChangeEncoder writes rows that decode like those of encodeChange()", () => {
  const encoder = new RecentChangeEncoder();
  const time = 1_800_000_000_123;
  const places = [
    { namespace: "n", bucket: "b" },
    { namespace: "n", bucket: "b", uuid: Buffer.alloc(16, 1) },
    { namespace: "n", bucket: "b", uuid: Buffer.alloc(16, 2), namespaceId: 3 },
    { namespace: "moved", bucket: "b", namespaceId: 3 },
  ];
  const writes = [
    { kind: "insert", before: undefined, after },
    { kind: "update", before, after, description },
    { kind: "replace", before, after },
    { kind: "delete", before, after: undefined },
  ] as const;
  for (const place of places) {
    for (const write of writes) {
      const expected = encodeChange({ ...place, ...write, id: 7, happenedAt: time }, 0);
      const row = encoder.encode(place, write, time);
      assert.deepEqual(decodeChange(1, row), decodeChange(1, expected));
    }
  }
});

for (const hasOldNode of [false, true]) {
  const rule = hasOldNode ? "describes updates for an earlier release" : "only copies documents";
  test(`the first watch of a bucket ${rule}`, async (t) => {
    const { shard, clock } = await openTestShard();
    t.after(() => shard.close());
    const log = new ChangeLog(
      () => {},
      () => !hasOldNode,
    );
    const count = 1000;
    const writes = new UnwatchedWriteCollector();
    for (let at = 0; at < count; at++) writes.add({ kind: "update", before, after });
    await clock.advance(1);
    shard.run((tx) => log.addUnwatched(tx, { namespace: "n", bucket: "b" }, writes));
    const workBefore = cpuWorkMeter.done;
    shard.run((tx) => log.watch(tx, encodeWatchedScope("n", "b")));
    const work = cpuWorkMeter.done - workBefore;
    assert.equal(work >= count, hasOldNode, `${work} units`);
    const [, ...rows] = shard.tip.range(changeLogRange.start, changeLogRange.end);
    assert.ok(rows.every(([, row]) => readDocument(asBuffer(row)).has("u") === hasOldNode));
    assert.deepEqual(
      Array.from(readChangesFrom(shard.tip, 2), (change) => [change.id, change.description]),
      Array.from({ length: count }, () => [7, description]),
    );
  });
}
