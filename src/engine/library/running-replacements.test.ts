import assert from "node:assert/strict";
import { test } from "node:test";
import { DedupIndex } from "../../models/events/dedup/dedup.ts";
import { SameIdEventReader } from "../../models/events/publish/debounce.ts";
import { open } from "../open/open.ts";

const safely = { replace: "unless-running" } as const;
const edit = (payload: string) => ({ topic: "t", id: "a", in: 10, payload });

for (const isTransaction of [false, true]) {
  test(`replacing running events costs work per id, in slices; transaction: ${isTransaction}`, async (t) => {
    const db = await open(":memory:");
    t.after(() => db.close());
    const ids = 250;
    const edits = (count: number) =>
      Array.from({ length: count }, (_, n) => ({ ...edit(String(n)), id: String(n % ids) }));
    const runs: number[] = [];
    await db.events.publishBatch(edits(ids));
    await db.clock.advance(10);
    let finish = (): void => {};
    const finished = new Promise<void>((resolve) => (finish = resolve));
    db.events.work({ topic: "t", concurrency: ids }, ({ payload }) => {
      runs.push(Number(String(payload)));
      return finished;
    });
    await db.clock.advance(100);
    assert.equal(runs.splice(0).length, ids);

    const lookups = t.mock.method(DedupIndex.prototype, "repeats").mock;
    const reads = t.mock.method(SameIdEventReader.prototype, "readUnfinished").mock;
    if (isTransaction) {
      await db.transactAsync(async (tx) => {
        for (const each of edits(4 * ids)) await tx.events.publish(each, safely);
      });
    } else await db.events.publishBatch(edits(4 * ids), safely);
    await db.clock.advance(100);
    finish();
    await db.clock.advance(100);

    // Each id is read by the publish, by the check after it, and by the release.
    const work = { reads: reads.callCount(), lookups: lookups.callCount() };
    assert.ok(work.reads <= 3 * ids && work.lookups <= 4 * ids, JSON.stringify(work));
    // Each reader may visit all running deliveries, and each belongs to one operation.
    const idsByReader = new Map<unknown, number>();
    for (const call of reads.calls)
      idsByReader.set(call.this, (idsByReader.get(call.this) ?? 0) + 1);
    const [, ...checks] = idsByReader.values();
    assert.ok(checks.length <= 10 && Math.max(...checks) <= 100, String(checks));
    assert.deepEqual(
      runs.toSorted((a, b) => a - b),
      Array.from({ length: ids }, (_, n) => 3 * ids + n),
    );
  });
}
