/** Tests that a rollback corrects a group's queues from the lost rows, without reading the others. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import {
  allBlocksPrefix,
  deadLettersPrefix,
  eventsPrefix,
  prefixUpperBound,
  retriesPrefix,
  retryKey,
} from "../topics/rows.ts";
import { LOST_ROWS_MAX, LostGroupRows } from "./lost-group-rows.ts";
import { ParkedEventQueue } from "./parked-queue.ts";
import { RetryQueue } from "./retry-queue.ts";

const COUNT = 100;
const RECOVERY_MS = 300;
const ids = Array.from({ length: COUNT }, (_, n) => `e${n}`);

async function lose(fixture: EngineFixture, write: () => Promise<unknown>): Promise<void> {
  fixture.failAppend();
  await assert.rejects(write(), /Disk is gone/);
  await fixture.advance(RECOVERY_MS);
}

function lagOf({ engine }: EngineFixture): number | undefined {
  const { groups, catalog } = engine.shardParts.topics.model;
  return groups.get(catalog.get("t"), "g").partitions.get(0)?.lag;
}

async function startWithRetries(t: TestContext) {
  const fixture = await EngineFixture.start(t, { settings: { retryBackoffMs: 10_000 } });
  const inbox = await fixture.subscribe();
  await fixture.publishRange(0, COUNT);
  await fixture.waitForIdle();
  await inbox.nackAll("no");
  return { fixture, inbox };
}

test("a rollback reads only the lost retries, and each retry is delivered once", async (t) => {
  const { fixture, inbox } = await startWithRetries(t);
  await fixture.publish("late");
  await fixture.waitForIdle();
  const added = t.mock.method(RetryQueue.prototype, "added");
  await lose(fixture, () => fixture.events.cancel({ topic: "t", ids: ["e1", "e2"] }));
  await lose(fixture, () => inbox.nackAll("no"));
  assert.ok(added.mock.callCount() <= 5, `${added.mock.callCount()} rows`);
  assert.equal(await fixture.events.cancel({ topic: "t", ids: ["e2"] }), 1);
  inbox.isAcking = true;
  await inbox.ackAll();
  await fixture.advance(100_000);
  const expected = ids.filter((id) => id !== "e2");
  assert.deepEqual(inbox.ids.filter((id) => id !== "late").toSorted(), expected.toSorted());
  assert.equal(lagOf(fixture), 0);
});

for (const ordered of [false, true]) {
  test(`a rollback reads only the lost parked events (ordered: ${ordered})`, async (t) => {
    const fixture = await EngineFixture.start(t);
    const perKey = ordered ? { tag: "k", ordered } : { tag: "k", concurrency: 1 };
    await fixture.events.limitGroup("g", "t", { perKey });
    const inbox = await fixture.subscribe();
    const meta = { k: "same" };
    await fixture.events.publishBatch(ids.map((id) => fixture.event(id, fixture.now, { meta })));
    await fixture.advance(100);
    await inbox.ackAll();
    assert.deepEqual(inbox.ids, ["e1"]);
    const added = t.mock.method(ParkedEventQueue.prototype, "added");
    await lose(fixture, () => fixture.events.cancel({ topic: "t", ids: ["e5", "e6"] }));
    assert.equal(added.mock.callCount(), 2);
    const received: string[] = [];
    while (inbox.ids.length > 0) {
      received.push(...inbox.ids);
      await inbox.ackAll();
    }
    assert.deepEqual(received, ids.slice(1));
    assert.equal(lagOf(fixture), 0);
  });
}

test("a lost seek brings all retries back", async (t) => {
  const { fixture, inbox } = await startWithRetries(t);
  await lose(fixture, () => fixture.events.seekGroup("g", "t", { position: "latest" }));
  await fixture.advance(20_000);
  assert.deepEqual(inbox.ids.toSorted(), ids.toSorted());
});

test("under() returns undefined if a range or too many rows were lost", () => {
  const lost = new LostGroupRows();
  const [first, second] = [retriesPrefix(1, 1, 0), retriesPrefix(2, 1, 0)];
  const row = retryKey(first, 5, 5);
  lost.add(row, row);
  lost.add(allBlocksPrefix, prefixUpperBound(allBlocksPrefix));
  lost.add(second, prefixUpperBound(second));
  assert.deepEqual([lost.under(first), lost.under(second)], [new Set([row]), undefined]);
  for (let n = 0; n < LOST_ROWS_MAX; n++) lost.add(retryKey(first, n, n), retryKey(first, n, n));
  assert.equal(lost.under(first), undefined);
  assert.ok(lost.hasNoneUnder(deadLettersPrefix(1, 1)));
  lost.add(eventsPrefix, prefixUpperBound(eventsPrefix));
  assert.ok(!lost.hasNoneUnder(deadLettersPrefix(1, 1)));
});
