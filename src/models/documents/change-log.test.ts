import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../base/assert.ts";
import { Binary } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { openTestShard } from "../../../test/support/test-shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { BucketCatalog } from "./catalog.ts";
import { ChangeLog } from "./change-log.ts";
import {
  CHANGE_RETENTION_MS,
  decodeWatched,
  encodeWatched,
  readWatched,
} from "./watched-scopes.ts";
import { encodeWatchedScope } from "./change-scope.ts";
import { nextChangeNumber, firstChangeNumberSince, oldestChangeNumber } from "./changes.ts";
import type { StoredChange } from "./changes.ts";
import { watchedScopesKey } from "./rows.ts";

const place = { namespace: "n", bucket: "b" };

async function fixture() {
  const { shard, clock } = await openTestShard();
  const log = new ChangeLog(() => {});
  const add = (...changes: readonly StoredChange[]) => shard.run((tx) => log.add(tx, changes));
  const keeps = (bucket: string) =>
    shard.run((tx) => log.storesChangesOf(tx, { ...place, bucket }));
  return { shard, clock, log, add, keeps };
}

test("changes of watched scopes are retained for a day", async () => {
  const { shard, clock, log, add, keeps } = await fixture();
  assert.equal(keeps("b"), false);
  shard.run((tx) => log.watch(tx, encodeWatchedScope("n", "b")));
  assert.deepEqual([keeps("b"), keeps("c")], [true, false]);
  const began = clock.now();
  add({ kind: "insert", ...place, id: 1 });
  await clock.advance(CHANGE_RETENTION_MS / 2);
  add({ kind: "insert", ...place, id: 2 });
  assert.deepEqual(
    [firstChangeNumberSince(shard.tip, began), firstChangeNumberSince(shard.tip, began + 1)],
    [1, 3],
  );
  await clock.advance(CHANGE_RETENTION_MS / 2 + 1);
  assert.equal(
    shard.run((tx) => log.prune(tx)),
    false,
  );
  // The watch has expired, so changes are no longer stored.
  assert.deepEqual(
    [log.hasWatchedScopes, oldestChangeNumber(shard.tip), nextChangeNumber(shard.tip)],
    [false, 4, 4],
  );
  await shard.close();
});

test("prune() deletes unexpired changes only if they have been read", async () => {
  const { shard, log, add } = await fixture();
  shard.run((tx) => log.watch(tx, encodeWatchedScope()));
  for (const id of [1, 2, 3]) add({ kind: "insert", ...place, id });
  assert.equal(
    shard.run((tx) => log.prune(tx)),
    false,
  );
  assert.equal(oldestChangeNumber(shard.tip), 1);
  shard.run((tx) => log.prune(tx, 3));
  assert.deepEqual([oldestChangeNumber(shard.tip), log.hasWatchedScopes], [3, true]);
  await shard.close();
});

test("a scope that an earlier version stored is complete from its oldest change", async () => {
  const { shard, clock, log, add } = await fixture();
  const began = clock.now();
  add({ kind: "insert", ...place, id: 1 });
  await clock.advance(1000);
  const entry = [new Binary(0, Buffer.alloc(0)), 1n, BigInt(clock.now() + CHANGE_RETENTION_MS)];
  shard.run((tx) => tx.put(watchedScopesKey, encodeDocument(new Map([["0", entry]]))));
  log.rebuild(shard.tip, shard.now);
  assert.deepEqual(log.retainedHistory(encodeWatchedScope("n", "b")), { since: 1, from: began });
  await shard.close();
});

test("after a restart only the buckets that were changed have lost history", async () => {
  const { shard, clock, log } = await fixture();
  const began = clock.now();
  shard.run((tx) => log.note(tx, { kind: "drop", ...place }));
  await clock.advance(1000);
  shard.run((tx) => new BucketCatalog().allocateId(tx));
  log.rebuild(shard.tip, shard.now);
  const scopes = [
    encodeWatchedScope("n", "b"),
    encodeWatchedScope("n", "c"),
    encodeWatchedScope("m"),
    encodeWatchedScope(),
  ];
  for (const scope of scopes) shard.run((tx) => log.watch(tx, scope));
  assert.deepEqual(
    scopes.map((scope) => log.retainedHistory(scope)?.from),
    [began + 1, 0, 0, began + 1],
  );
  await shard.close();
});

test("pruning shortens the history only of the scopes that lose a change", async () => {
  const { shard, clock, log, add } = await fixture();
  const scopes = [
    encodeWatchedScope("n", "b"),
    encodeWatchedScope("n", "c"),
    encodeWatchedScope("n"),
  ];
  for (const scope of scopes) shard.run((tx) => log.watch(tx, scope));
  add({ kind: "insert", ...place, id: 1 });
  shard.run((tx) => log.prune(tx, Number.POSITIVE_INFINITY));
  const after = clock.now() + 1;
  assert.deepEqual(
    scopes.map((scope) => log.retainedHistory(scope)?.from),
    [after, 0, after],
  );
  await shard.close();
});

test("watched scopes survive a restart", async () => {
  const { shard, log } = await fixture();
  shard.run((tx) => log.watch(tx, encodeWatchedScope()));
  const other = new ChangeLog(() => {});
  other.rebuild(shard.tip, shard.now);
  assert.deepEqual(
    other.retainedHistory("")?.since,
    log.retainedHistory("")?.since ?? assert.fail(),
  );
  assert.equal(
    shard.run((tx) => other.storesChangesOf(tx, place)),
    true,
  );
  await shard.close();
});

test("a watch decodes and encodes only its own entry of the row", async (t) => {
  const { shard, clock, log } = await fixture();
  t.after(() => shard.close());
  const watch = (n: number) => shard.run((tx) => log.watch(tx, encodeWatchedScope("n", `é${n}`)));
  for (let n = 0; n < 120; n++) watch(n);
  await clock.advance(1_000);
  const reads = t.mock.method(Buffer.prototype, "readBigInt64LE").mock;
  const writes = t.mock.method(Buffer.prototype, "writeBigInt64LE").mock;
  const renewed = [0, 9, 10, 119, 120];
  renewed.forEach(watch);
  const numbers = reads.callCount() + writes.callCount();
  assert.ok(numbers < 100, `${numbers} numbers were read or written`);
  const failing = (tx: Transaction): void => {
    log.watch(tx, encodeWatchedScope("n", "undone"));
    throw new Error("Undone");
  };
  assert.throws(() => shard.run(failing), /Undone/);
  watch(121);
  const row = Buffer.from(must(shard.tip.get(watchedScopesKey)));
  const stored = decodeWatched(row);
  assert.deepEqual([row, stored], [encodeWatched(stored), readWatched(shard.tip)]);
  const newest = [...stored].filter(([, { until }]) => until === clock.now() + CHANGE_RETENTION_MS);
  assert.deepEqual(
    [stored.size, newest.map(([scope]) => scope)],
    [122, [...renewed, 121].map((n) => encodeWatchedScope("n", `é${n}`))],
  );
});

test("a watch keeps the other entries of a row that lists a scope twice", async (t) => {
  const { shard, log } = await fixture();
  t.after(() => shard.close());
  const scopes = (...buckets: string[]) => buckets.map((bucket) => encodeWatchedScope("n", bucket));
  const entry = { since: 1, from: 0, until: CHANGE_RETENTION_MS };
  // Names with lone surrogates differ in memory, but are stored as the same replacement character.
  const row = encodeWatched(new Map(scopes("\ud800", "\ud801", "x", "y").map((it) => [it, entry])));
  shard.run((tx) => tx.put(watchedScopesKey, row));
  for (const scope of scopes("y", "z")) shard.run((tx) => log.watch(tx, scope));
  const stored = decodeWatched(must(shard.tip.get(watchedScopesKey)));
  assert.deepEqual([...stored.keys()], scopes("\ufffd", "x", "y", "z"));
});
