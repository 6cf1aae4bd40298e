import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import { encodeWatchedScope } from "./change-scope.ts";
import { decodeChange } from "./changes.ts";
import {
  RECENT_CHANGES_MAX,
  RecentChangeBuffer,
  RECENT_CHANGES_BUFFER_BYTES,
  UnwatchedWriteCollector,
} from "./recent-changes.ts";

const place = { namespace: "n", bucket: "b" };

for (const size of [0, 1000, RECENT_CHANGES_BUFFER_BYTES / 7]) {
  test(`RecentChangeBuffer retains every change newer than the last lost change (${size} bytes each)`, () => {
    const recent = new RecentChangeBuffer();
    const count = size > 1000 ? 30 : 2 * RECENT_CHANGES_MAX + 3;
    const documentAt = (_id: number) => encodeObject({ _id, text: `${_id % 10}`.repeat(size) });
    for (let time = 0; time < count; time++) {
      const writes = new UnwatchedWriteCollector();
      writes.add({ kind: "insert", before: undefined, after: documentAt(time) });
      recent.addWrites(place, writes, time);
    }
    const first = recent.lostAt(encodeWatchedScope("n")) + 1;
    const changes = recent
      .from(encodeWatchedScope("n", "b"), 0)
      .map(({ row }) => decodeChange(0, row));
    assert.ok(first > 0 && changes.length > 4);
    assert.equal(changes.length, count - first);
    assert.ok(changes.every(({ after }, at) => after?.equals(documentAt(first + at))));
    assert.equal(recent.lostAt(encodeWatchedScope("n", "c")), -1);
  });
}

test("a lost change of a whole namespace is lost for each of its buckets", () => {
  const recent = new RecentChangeBuffer();
  recent.markLost(encodeWatchedScope("n", ""), 5);
  const scopes = [
    encodeWatchedScope(),
    encodeWatchedScope("n"),
    encodeWatchedScope("n", "b"),
    encodeWatchedScope("nn", "b"),
  ];
  assert.deepEqual(
    scopes.map((scope) => recent.lostAt(scope)),
    [5, 5, 5, -1],
  );
});
